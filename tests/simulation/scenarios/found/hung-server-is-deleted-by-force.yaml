# An outage was said to begin, at the earliest, with the forced deletion of a pod whose disk already hung.
seed: 20371
nodes: 3
fault: hung disk
cases:
- kind: RollingUpdate
  order: force-delete the pod at +2.8 s
  is_watched: true
  start_s: 12
is_crowded: true
