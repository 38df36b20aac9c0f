seed: 1
nodes: 2
fault: crash
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
has_application: true
