# Without heartbeats, an outage that lasted "or more" began at the node's last Lease, while the server still worked.
seed: 21005
nodes: 2
fault: partition
cases:
- kind: Recreate
  has_probe: false
  order: start a backup at +1.9 s
  is_variant: true
  is_watched: true
  stop_s: 3
order: upgrade hamgr at -4.7 s
strikes_leader: false
returns: after the failover
deletion: at once
second_fault: apiserver
is_cloud: true
twists:
- replace the leader 4.1 s after the deletion
