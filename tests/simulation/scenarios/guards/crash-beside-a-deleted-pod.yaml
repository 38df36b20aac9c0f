# The replacement already runs beside the deleted pod when the node crashes, so the fence comes too late.
seed: 1
nodes: 2
fault: crash
cases:
- kind: Recreate
  order: force-delete the pod at -5.0 s
  start_s: 12
  stop_s: 20
strikes_leader: false
returns: after the failover
is_crowded: true
