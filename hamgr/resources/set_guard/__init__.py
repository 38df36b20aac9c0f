"""Marks the claims of replicated sets, and undoes changes that would let a stale disk or a replica take writes."""
