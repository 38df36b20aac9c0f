seed: 3007
nodes: 3
fault: crash
cases:
- kind: RollingUpdate
  order: restart at -5.0 s
strikes_leader: false
returns: after the failover
