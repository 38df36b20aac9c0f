# The proof has to cover both disks.
seed: 1
nodes: 3
fault: crash
cases:
- kind: Recreate
  is_variant: true
strikes_leader: false
returns: after the failover
