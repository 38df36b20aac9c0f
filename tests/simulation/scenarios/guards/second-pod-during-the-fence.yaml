# The second pod appears after the fence has listed its pods.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
twists:
- start a second pod 0.0 s after the taint
- freeze the leader 0.0 s after the taint
