seed: 1
nodes: 3
fault: partition
cases:
- kind: Recreate
strikes_leader: false
returns: after a pause
is_cloud: true
