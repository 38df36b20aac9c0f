seed: 3011
nodes: 3
fault: none
cases:
- kind: Recreate
  stop_s: 3
order: drain at +0.3 s
