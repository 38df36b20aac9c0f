# The leader hears the others, and none of its packets reaches them. Its own node has the database.
seed: 1
nodes: 3
fault: none
cases:
- kind: Recreate
  is_watched: true
twists:
- drop packets to the other nodes for 200 s 0.0 s after the fault
