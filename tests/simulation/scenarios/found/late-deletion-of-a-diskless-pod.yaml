# The leader was cut off after its last look at a node. Its deletion arrived 4 s later, when the pod served again.
seed: 22206
nodes: 3
fault: crash
cases:
- kind: Recreate
  start_s: 2
  stop_s: 3
- kind: RollingUpdate
  stop_s: 3
strikes_leader: false
returns: after a pause
has_application: true
twists:
- lose answers 2.3 s after the taint
- cut the pod's node 4.0 s after the start
- delay watches 0.1 s after the recovery
