# hamgr does not watch a workload that has lost its label.
seed: 7001136
nodes: 3
fault: hung disk
cases:
- kind: Recreate
  order: replace the manifest at -5.1 s
  is_variant: true
  is_watched: true
  start_s: 130
  stop_s: 3
twists:
- delay statuses 0.0 s after the detach
- replace the leader 0.5 s after the deletion
- force-delete the pod 2.3 s after the fault
