# A fence began although the kubelet of a second of three nodes, without hamgrd, was silent.
seed: 801195
nodes: 3
fault: partition
cases:
- kind: Recreate
  order: start a backup at -5.3 s
order: upgrade hamgr at -1.0 s
returns: at the verdict
has_application: true
twists:
- kill the leader 5.2 s after the start
- kill the server 0.0 s after the recovery
- cut off most nodes 0.1 s after the fault
