# A fence began although a second of three nodes was silent and still had time to return.
seed: 800063
nodes: 3
fault: none
cases:
- kind: StatefulSet
  has_probe: false
  order: delete the pod at -5.0 s
  is_watched: true
order: drain at -1.4 s
twists:
- lose answers 3.1 s after the fault
- cut off most nodes 0.0 s after the fault
