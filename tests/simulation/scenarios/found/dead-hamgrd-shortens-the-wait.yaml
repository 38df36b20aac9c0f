# The node's time to return was counted from the death of its hamgrd, although its kubelet had answered since.
seed: 46
nodes: 3
fault: killed hamgrd
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- cut the pod's node 2.5 s after the fault
