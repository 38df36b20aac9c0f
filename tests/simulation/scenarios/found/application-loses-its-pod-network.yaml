# Nothing was said about a workload without a disk on a node whose pod network was dead.
seed: 20737
nodes: 3
fault: pod network
cases:
- kind: StatefulSet
  is_variant: true
  is_watched: true
  start_s: 12
is_cloud: true
has_application: true
twists:
- replace the leader 2.0 s after the attach
