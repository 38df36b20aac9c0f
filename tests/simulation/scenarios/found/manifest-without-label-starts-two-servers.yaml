# A manifest drops the label, and its rollout starts a second server on the disk.
seed: 5000152
nodes: 2
fault: partition
cases:
- kind: RollingUpdate
  has_probe: false
  order: replace the manifest at -5.3 s
  is_variant: true
  stop_s: 3
returns: after a pause
is_crowded: true
has_application: true
twists:
- lose answers 0.1 s after the taint
