# The node was back after 2 s, while nobody led. The outage was recorded as 7 s "or more".
seed: 22944
nodes: 2
fault: partition
cases:
- kind: claim
  has_probe: false
  is_watched: true
  stop_s: 20
- kind: claim
  order: undo at -4.7 s
  is_variant: true
  start_s: 2
  stop_s: 3
strikes_leader: false
returns: at the taint
twists:
- kill the leader 0.1 s after the deletion
- kill the leader 0.0 s after the taint
