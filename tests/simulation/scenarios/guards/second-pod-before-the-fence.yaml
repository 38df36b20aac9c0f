# The Deployment gets a second replica before the verdict.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
is_crowded: true
twists:
- start a second pod 0.0 s after the fault
