"""Chooses a node for each resource."""
