seed: 1
nodes: 2
fault: crash
cases:
- kind: Recreate
  stop_s: 20
  start_s: 30
strikes_leader: false
returns: during the detach
twists:
- kill the server 3.0 s after the recovery
