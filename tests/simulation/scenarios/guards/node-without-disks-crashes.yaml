# No mount keeps the taint on this node, only its silence.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
  order: scale to 0 at -5.0 s
strikes_leader: false
returns: after the failover
has_application: true
