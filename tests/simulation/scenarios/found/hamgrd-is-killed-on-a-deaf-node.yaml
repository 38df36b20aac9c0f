# Until its next Lease, the node cannot be told from one that has crashed.
seed: 7001092
nodes: 2
fault: none
cases:
- kind: Recreate
  has_probe: false
  is_watched: true
  start_s: 2
- kind: claim
  is_variant: true
  start_s: 2
closed_ports: recently
has_application: true
twists:
- kill the leader 2.6 s after the detach
- kill the leader 2.3 s after the fault
- drop packets from the other nodes for 70 s 0.0 s after the fault
