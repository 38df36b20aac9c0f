# A new leader continues the open outages of two incidents at once.
seed: 24162
nodes: 3
fault: second crash
cases:
- kind: RollingUpdate
  order: scale to 2 at -0.8 s
  is_watched: true
  stop_s: 3
returns: after the failover
twists:
- kill the leader 1.3 s after the taint
- kill the server 1.4 s after the deletion
- replace the leader 0.0 s after the fault
