# A deleted node is lost after one dial, before the others' heartbeats can be missed.
seed: 29310245
nodes: 4
fault: crash
cases:
- kind: Recreate
  is_watched: true
strikes_leader: false
returns: after a pause
deletion: at once
twists:
- delay statuses 0.7 s after the detach
- cut off most nodes 0.1 s after the fault
