# Every clock goes ahead by eight hours while hamgr waits for the node.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- crash the node for 60 s 0.0 s after the fault
- step every clock by 28800 s 5.0 s after the fault
