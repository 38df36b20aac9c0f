# The kubelet's Events and statuses are five minutes old by the leader's clock.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
  is_watched: true
strikes_leader: false
twists:
- step the node's clock by -300 s 0.0 s after the fault
- kill the server 12.0 s after the fault
