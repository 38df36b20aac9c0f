# New daemons had never reached the kubelet of a node that was cut off, and the status said OK until its Lease aged.
seed: 20747
nodes: 3
fault: partition
cases:
- kind: StatefulSet
  is_variant: true
  is_watched: true
  start_s: 12
order: upgrade hamgr at -1.5 s
returns: after the failover
is_cloud: true
has_application: true
twists:
- kill the leader 0.0 s after the fault
- lose answers 0.1 s after the recovery
- cut the pod's node 0.1 s after the attach
