# The status was OK while pod 0 was down, because the pod that had been scaled away still counted as ready.
seed: 20326
nodes: 3
fault: hung disk
cases:
- kind: StatefulSet
  order: scale to 2 at -5.2 s
  is_variant: true
  is_watched: true
  start_s: 2
  stop_s: 20
is_crowded: true
has_application: true
twists:
- replace the leader 1.1 s after the detach
