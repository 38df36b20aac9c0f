# The first of two nodes that fell silent together used to be fenced.
seed: 1
nodes: 3
fault: partition
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
is_cloud: true
twists:
- cut off most nodes 0.0 s after the fault
