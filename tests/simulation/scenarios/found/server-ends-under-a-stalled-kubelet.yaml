# Its pod stays Ready, and the node's hamgrd lives.
seed: 1
nodes: 2
fault: none
cases:
- kind: Recreate
  is_watched: true
twists:
- stall the kubelet for 40 s 0.0 s after the fault
- kill the server 8.0 s after the fault
