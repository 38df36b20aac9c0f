# hamgr remembered only the answer of the pod that left, and called the other one down for 30 s.
seed: 750278
nodes: 2
fault: flapping link
cases:
- kind: RollingUpdate
  order: restart at +3.5 s
  is_variant: true
  stop_s: 20
twists:
- force-delete the pod 2.0 s after the fault
- kill the leader 1.2 s after the attach
- start a second pod 0.1 s after the fault
