seed: 3004
nodes: 3
fault: freeze
cases:
- kind: claim
strikes_leader: false
returns: after the failover
