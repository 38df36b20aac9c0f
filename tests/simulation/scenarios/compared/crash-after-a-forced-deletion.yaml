seed: 3009
nodes: 3
fault: crash
cases:
- kind: StatefulSet
  order: force-delete the pod at +0.5 s
strikes_leader: false
returns: after the failover
