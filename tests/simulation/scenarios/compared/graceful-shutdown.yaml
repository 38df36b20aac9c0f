seed: 3005
nodes: 3
fault: shutdown
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
