# The node's heartbeats arrive, and nothing reaches it from the other nodes.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- drop packets from the other nodes for 200 s 0.0 s after the fault
