# The outage was said to begin with the deletion, although the node had frozen before.
seed: 1000077
nodes: 4
fault: freeze
cases:
- kind: Recreate
  has_probe: false
  order: bad image at +1.8 s
  is_variant: true
  is_watched: true
  start_s: 12
  stop_s: 3
strikes_leader: false
returns: at the taint
is_cloud: true
twists:
- kill the leader 4.1 s after the recovery
- begin maintenance of the node 0.0 s after the fault
