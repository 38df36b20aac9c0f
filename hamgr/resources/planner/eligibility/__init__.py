"""Decides where a resource must not start. `filters.py` lists the rules."""
