# The leader's clock goes back by eight hours during a failover.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- crash the node for 60 s 0.0 s after the fault
- step the leader's clock by -28800 s 1.0 s after the taint
