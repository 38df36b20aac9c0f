# With two nodes, hamgr cannot tell which one is at fault.
seed: 1
nodes: 2
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- cut the node from the other nodes for 80 s 0.0 s after the fault
