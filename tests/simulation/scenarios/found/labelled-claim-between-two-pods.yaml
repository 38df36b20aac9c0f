# The outage of a labelled claim ended when the leader knew none of its pods.
seed: 800707
nodes: 2
fault: none
cases:
- kind: claim
  is_variant: true
  is_watched: true
order: drain at +3.8 s
twists:
- replace the leader 0.6 s after the detach
- force-delete the pod 5.5 s after the deletion
- delay statuses 0.3 s after the detach
