# After the loss of a waiting pod's node, an outage was counted from the creation of the pod that had served.
seed: 20370
nodes: 3
fault: hung runtime
cases:
- kind: RollingUpdate
  order: replace the manifest at -1.2 s
  is_watched: true
  start_s: 12
twists:
- cut the pod's node 0.0 s after the fault
