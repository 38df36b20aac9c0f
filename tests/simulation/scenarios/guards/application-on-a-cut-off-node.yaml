# A pod without a disk waits longer than the database, and is deleted without force.
seed: 1
nodes: 3
fault: partition
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
has_application: true
