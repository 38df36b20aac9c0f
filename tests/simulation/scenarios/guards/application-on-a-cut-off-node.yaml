# A pod without a disk waits longer than the database.
seed: 1
nodes: 3
fault: partition
cases:
- kind: Recreate
strikes_leader: false
returns: after the failover
has_application: true
