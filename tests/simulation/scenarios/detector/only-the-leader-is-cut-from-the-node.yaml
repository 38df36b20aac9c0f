# The leader cannot reach a node whose agents stall. The third node's hamgrd can reach its database.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- cut the node from the leader for 30 s 0.0 s after the fault
- stall the agents for 30 s 0.0 s after the fault
