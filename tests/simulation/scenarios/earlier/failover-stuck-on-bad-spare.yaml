seed: 1
nodes: 3
fault: bad spare
cases:
- kind: Recreate
strikes_leader: false
