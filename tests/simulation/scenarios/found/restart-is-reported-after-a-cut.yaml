# The kubelet reports a restart of one second only when its cut from the control plane ends.
seed: 5000131
nodes: 3
fault: none
cases:
- kind: Recreate
  has_probe: false
  is_variant: true
  stop_s: 3
is_cloud: true
has_attacher_pod: true
twists:
- kill the server 4.7 s after the fault
- cut the node from the control plane for 45 s 0.0 s after the fault
