# A leader that had been frozen dated an outage by a lease expiry that it saw late.
seed: 800615
nodes: 2
fault: freeze
cases:
- kind: Recreate
  has_probe: false
  order: force-delete the pod at -0.6 s
  is_watched: true
strikes_leader: false
returns: after the failover
second_fault: attacher
is_cloud: true
has_application: true
twists:
- force-delete the pod 2.8 s after the start
- freeze the leader 0.0 s after the fault
