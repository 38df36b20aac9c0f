# The fence deleted the pods of a node that was back, because it dialed no kubelet whose Node object was deleted.
seed: 20188
nodes: 2
fault: partition
cases:
- kind: StatefulSet
  is_variant: true
- kind: Recreate
  is_watched: true
  start_s: 2
strikes_leader: false
returns: at the verdict
deletion: at once
second_fault: apiserver
is_cloud: true
