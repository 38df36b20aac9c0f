# The outage was counted from when the second pod of a rollout was created.
seed: 20172
nodes: 3
fault: shutdown
cases:
- kind: RollingUpdate
  order: bad image at -4.9 s
  stop_s: 3
returns: at the taint
is_crowded: true
has_application: true
twists:
- kill the server 0.9 s after the recovery
- force-delete the pod 0.4 s after the deletion
