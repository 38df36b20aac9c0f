# A hamgrd that had just started took the crashed node for a member, and removed its taint.
seed: 752358
nodes: 2
fault: crash
cases:
- kind: Recreate
  is_watched: true
  start_s: 2
strikes_leader: false
returns: during the detach
twists:
- replace the leader 0.0 s after the taint
- cut the pod's node 3.8 s after the deletion
- kill the leader 0.6 s after the detach
- start a second pod 0.0 s after the taint
