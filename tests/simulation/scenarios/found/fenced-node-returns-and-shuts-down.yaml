# A fenced node returns for a moment and then shuts down, with the application's pod still Ready.
seed: 24177
nodes: 2
fault: shutdown
cases:
- kind: Recreate
  is_variant: true
  is_watched: true
  start_s: 2
  stop_s: 3
returns: after the failover
has_application: true
twists:
- kill the leader 4.0 s after the fault
- cut the pod's node 2.7 s after the fault
