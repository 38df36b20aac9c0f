seed: 1
nodes: 2
fault: none
cases:
- kind: Recreate
  order: force-delete the pod at -1.0 s
  stop_s: 20
is_crowded: true
