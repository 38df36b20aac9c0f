# The model's attach-detach controller did not list the attached disks in a Node that had registered again.
seed: 10378
nodes: 2
fault: crash
cases:
- kind: claim
  has_probe: false
  order: bad image at -5.5 s
  is_variant: true
  is_watched: true
strikes_leader: false
returns: at the verdict
deletion: at once
second_fault: scheduler
