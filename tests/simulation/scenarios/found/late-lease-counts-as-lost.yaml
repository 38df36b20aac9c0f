# A fence began although a second of three nodes, without hamgrd, had stopped renewing its Lease.
seed: 800737
nodes: 3
fault: flapping link
cases:
- kind: Recreate
  order: start a backup at -1.0 s
  is_variant: true
  is_watched: true
  start_s: 12
order: drain at +0.6 s
strikes_leader: false
is_cloud: true
has_application: true
twists:
- replace the leader 0.5 s after the detach
- kill the leader 1.2 s after the deletion
- cut off most nodes 0.0 s after the fault
