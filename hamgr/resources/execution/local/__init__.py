"""The leader's side of resources that run on their own node."""
