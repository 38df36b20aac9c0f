# An outage was said to begin, at the earliest, with the eviction of a pod whose node had crashed before.
seed: 20842
nodes: 3
fault: crash
cases:
- kind: StatefulSet
- kind: RollingUpdate
  order: scale to 2 at -5.2 s
  is_variant: true
  start_s: 2
order: drain at +1.7 s
strikes_leader: false
returns: at the verdict
is_cloud: true
twists:
- kill the server 0.0 s after the attach
