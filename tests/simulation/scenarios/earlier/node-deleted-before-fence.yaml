seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
deletion: at once
