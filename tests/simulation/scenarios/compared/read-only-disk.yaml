seed: 3012
nodes: 3
fault: read-only disk
cases:
- kind: Recreate
  is_watched: true
strikes_leader: false
