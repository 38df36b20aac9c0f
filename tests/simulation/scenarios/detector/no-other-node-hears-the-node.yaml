# The node hears the others, and none of its packets reaches them.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- drop packets to the other nodes for 200 s 0.0 s after the fault
