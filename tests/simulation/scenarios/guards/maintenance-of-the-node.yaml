# The dead node is in maintenance before its verdict.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
twists:
- begin maintenance of the node 0.0 s after the fault
