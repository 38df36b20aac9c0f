# The replacement recovers for minutes, and must not be moved again.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
  start_s: 130
strikes_leader: false
returns: after the failover
