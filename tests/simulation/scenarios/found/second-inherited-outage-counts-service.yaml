# A new leader counted the time without a leader into the second outage that it inherited.
seed: 801081
nodes: 2
fault: shutdown
cases:
- kind: RollingUpdate
  has_probe: false
  order: replace the manifest at +2.0 s
  is_watched: true
  start_s: 2
strikes_leader: false
returns: at the taint
has_application: true
twists:
- kill the leader 0.3 s after the start
- freeze the leader 0.0 s after the deletion
