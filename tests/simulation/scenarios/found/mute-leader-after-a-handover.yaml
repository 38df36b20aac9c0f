# The last leader's replacement is the only peer, and has only just started.
seed: 7001615
nodes: 2
fault: none
cases:
- kind: Recreate
  order: delete the pod at +1.1 s
  is_variant: true
  start_s: 2
- kind: RollingUpdate
  has_probe: false
  order: bad image at -5.3 s
  is_variant: true
  start_s: 2
strikes_leader: false
twists:
- replace the leader 0.2 s after the detach
- replace the leader 1.7 s after the deletion
- drop packets to the other nodes for 15 s 0.0 s after the fault
