# A new leader's first status said OK, although the last one had tainted a node for its dead pod network.
seed: 22009
nodes: 3
fault: pod network
cases:
- kind: StatefulSet
  order: scale to 2 at -5.5 s
  is_variant: true
  is_watched: true
  stop_s: 3
has_application: true
twists:
- kill the leader 4.0 s after the attach
- force-delete the pod 0.4 s after the start
