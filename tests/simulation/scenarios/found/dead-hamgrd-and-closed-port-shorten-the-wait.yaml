# A hamgrd was killed behind a closed kubelet port, and the wait for a later cut counted from the kill.
seed: 752527
nodes: 3
fault: killed hamgrd
cases:
- kind: RollingUpdate
- kind: claim
  start_s: 12
closed_ports: recently
is_cloud: true
twists:
- cut the pod's node 4.2 s after the fault
- delay watches 1.1 s after the start
