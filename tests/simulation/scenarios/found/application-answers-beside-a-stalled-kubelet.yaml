# The node has neither a hamgrd nor a database, and its kubelet's port was just closed.
seed: 5000085
nodes: 3
fault: none
cases:
- kind: Recreate
  order: delete the pod at -5.4 s
  is_variant: true
  stop_s: 3
order: upgrade hamgr at -1.2 s
strikes_leader: false
closed_ports: recently
has_application: true
has_attacher_pod: true
twists:
- lose answers 2.4 s after the recovery
- kill the server 0.6 s after the recovery
- delay statuses 0.0 s after the detach
- stall the kubelet for 15 s 0.0 s after the fault
