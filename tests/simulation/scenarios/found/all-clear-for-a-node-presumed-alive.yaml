# The all-clear was sent while the workload's node was only presumed alive.
seed: 21007
nodes: 2
fault: second crash
cases:
- kind: Recreate
  has_probe: false
  order: start a backup at +0.4 s
  is_variant: true
  is_watched: true
  stop_s: 3
strikes_leader: false
returns: after the failover
is_cloud: true
twists:
- kill the leader 0.9 s after the taint
- replace the leader 0.6 s after the fault
- kill the server 1.3 s after the start
