seed: 1
nodes: 3
fault: hung disk
cases:
- kind: Recreate
  is_watched: true
strikes_leader: false
