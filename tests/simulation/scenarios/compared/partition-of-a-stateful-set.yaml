seed: 3003
nodes: 3
fault: partition
cases:
- kind: StatefulSet
strikes_leader: false
returns: after the failover
