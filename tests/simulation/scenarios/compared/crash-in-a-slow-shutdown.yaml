seed: 3008
nodes: 3
fault: crash
cases:
- kind: Recreate
  order: restart at -2.0 s
  stop_s: 20
strikes_leader: false
returns: after the failover
