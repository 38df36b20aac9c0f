# No other node takes the pod, so it stays until its node is NotReady.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
is_cloud: true
twists:
- cordon the other nodes 0.0 s after the fault
