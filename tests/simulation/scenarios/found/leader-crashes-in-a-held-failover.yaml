# The outage ends while nobody leads, so it is known only up to the last leader's last note.
seed: 7001144
nodes: 3
fault: second crash
cases:
- kind: Recreate
  order: scale to 0 at -1.5 s
  is_variant: true
  is_watched: true
  start_s: 130
  stop_s: 3
returns: after the failover
is_crowded: true
twists:
- replace the leader 0.1 s after the attach
- kill the server 0.5 s after the deletion
- delay statuses 0.0 s after the detach
- cut off most nodes 0.0 s after the fault
