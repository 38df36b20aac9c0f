# A replacement starts beside a pod that is ending, and the node freezes before it reports that start.
seed: 23529
nodes: 3
fault: freeze
cases:
- kind: RollingUpdate
  is_variant: true
  start_s: 2
  stop_s: 20
- kind: Recreate
  has_probe: false
  order: delete the pod at -1.3 s
  is_variant: true
  is_watched: true
strikes_leader: false
returns: during the detach
is_crowded: true
twists:
- kill the server 0.0 s after the attach
