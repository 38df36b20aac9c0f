# The node crashes with the only attacher. The other node crashes during the failover, and the first one returns.
seed: 1
nodes: 2
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
has_attacher_pod: true
twists:
- crash the node for 16 s 0.0 s after the fault
- crash the next node for 200 s 1.0 s after the deletion
