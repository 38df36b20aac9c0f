# Another Deployment mounts the StatefulSet's claim.
seed: 1
nodes: 3
fault: crash
cases:
- kind: StatefulSet
strikes_leader: false
returns: after the failover
twists:
- start a second pod 0.0 s after the fault
