seed: 1
nodes: 2
fault: none
cases:
- kind: Recreate
  stop_s: 20
order: drain at +0.3 s
