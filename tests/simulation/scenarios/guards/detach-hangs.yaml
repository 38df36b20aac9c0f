# The node returns while the driver has not detached its disk.
seed: 1
nodes: 3
fault: partition
cases:
- kind: Recreate
strikes_leader: false
returns: during the detach
