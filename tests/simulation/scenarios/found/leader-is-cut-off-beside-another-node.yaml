# The leader cannot count its own cut as the other node's silence.
seed: 17001412
nodes: 3
fault: partition
cases:
- kind: claim
  order: undo at -5.1 s
  is_variant: true
  is_watched: true
  start_s: 12
- kind: claim
  has_probe: false
  order: undo at +4.2 s
  start_s: 2
  stop_s: 20
returns: after the failover
is_cloud: true
has_attacher_pod: true
twists:
- cut the pod's node 0.2 s after the detach
- cut off most nodes 0.3 s after the taint
