# A hold ended just after the pod network had returned, and an outdated dial moved the working server.
seed: 1
nodes: 3
fault: pod network
cases:
- kind: Recreate
  order: start a backup at -4.6 s
  is_variant: true
  is_watched: true
is_cloud: true
