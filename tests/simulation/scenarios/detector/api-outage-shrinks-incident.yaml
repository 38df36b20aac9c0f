# The node crashes 5 s into two minutes without the API server.
seed: 1
nodes: 2
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- stop the API server for 120 s 0.0 s after the fault
- crash the node for 200 s 5.0 s after the fault
