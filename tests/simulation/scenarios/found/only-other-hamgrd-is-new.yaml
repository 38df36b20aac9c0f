# A hamgrd that had just started said OK, although it had never heard the crashed node.
seed: 23026
nodes: 2
fault: second crash
cases:
- kind: RollingUpdate
  has_probe: false
  is_watched: true
  start_s: 2
  stop_s: 3
strikes_leader: false
returns: after the failover
is_crowded: true
twists:
- replace the leader 0.5 s after the fault
