# The kubelet tries to mount a disk that is not attached yet, which is no fault of its node.
seed: 7001439
nodes: 3
fault: none
cases:
- kind: claim
  order: scale to 0 at -0.7 s
  is_variant: true
  is_watched: true
  stop_s: 3
is_cloud: true
twists:
- force-delete the pod 0.7 s after the attach
