# The node controller takes a pod's readiness away every 5 s, and its kubelet restores it at once.
seed: 5000570
nodes: 4
fault: hung runtime
cases:
- kind: Recreate
  order: undo at +2.5 s
  is_variant: true
  is_watched: true
strikes_leader: false
is_cloud: true
has_application: true
twists:
- kill the leader 3.9 s after the recovery
- begin maintenance 0.1 s after the taint
