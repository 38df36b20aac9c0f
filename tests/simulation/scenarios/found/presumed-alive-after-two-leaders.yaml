# The next leader forgot that a node was only presumed alive, and its status was OK.
seed: 20939
nodes: 3
fault: partition
cases:
- kind: claim
  order: replace the manifest at +2.5 s
  is_watched: true
  start_s: 2
order: upgrade hamgr at -5.0 s
returns: after the failover
twists:
- replace the leader 5.3 s after the start
