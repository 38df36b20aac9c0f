# The node has no database, its agents stall, and the leader cannot reach it.
seed: 5000412
nodes: 2
fault: none
cases:
- kind: claim
  order: scale to 0 at -4.6 s
  is_watched: true
is_cloud: true
has_application: true
twists:
- replace the leader 0.3 s after the fault
- stall the agents for 70 s 0.0 s after the fault
- cut the node from the leader for 70 s 0.0 s after the fault
