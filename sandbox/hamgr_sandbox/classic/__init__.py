"""Sandboxes whose nodes run OCF agents: the harness, its demo and its campaign."""
