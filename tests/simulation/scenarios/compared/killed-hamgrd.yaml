seed: 3010
nodes: 3
fault: killed hamgrd
cases:
- kind: Recreate
strikes_leader: false
