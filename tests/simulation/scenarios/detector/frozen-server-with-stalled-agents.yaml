# The server's port accepts each dial, and nothing greets.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- stall the agents for 60 s 0.0 s after the fault
- freeze the servers for 60 s 0.0 s after the fault
