# The pod without a disk used to be deleted although the maintenance had begun.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
has_application: true
twists:
- begin maintenance 0.0 s after the taint
