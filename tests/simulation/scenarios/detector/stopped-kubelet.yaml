# The kubelet of a node without hamgrd is stopped for 30 s. The database serves.
seed: 1
nodes: 4
fault: none
cases:
- kind: Recreate
strikes_leader: false
is_cloud: true
twists:
- stop the kubelet for 30 s 0.0 s after the fault
