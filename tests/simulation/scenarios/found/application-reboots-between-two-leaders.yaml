# The outage of a workload without a disk was recorded as 0 s, because the end of its container was not read.
seed: 20824
nodes: 3
fault: shutdown
cases:
- kind: StatefulSet
  has_probe: false
  order: replace the manifest at -4.6 s
  is_watched: true
  start_s: 2
returns: at the verdict
is_cloud: true
has_application: true
