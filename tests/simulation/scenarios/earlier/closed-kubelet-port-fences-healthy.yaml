seed: 1
nodes: 2
fault: killed hamgrd
cases:
- kind: Recreate
strikes_leader: false
closed_ports: always
