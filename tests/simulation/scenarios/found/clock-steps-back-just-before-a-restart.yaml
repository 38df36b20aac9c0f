# The kubelet dates the end of the server 20 s too early, and its Lease does not show that yet.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
  is_watched: true
strikes_leader: false
twists:
- step the node's clock by -20 s 0.0 s after the fault
- kill the server 0.5 s after the fault
