"""Fences: when one may begin, and those that are running. `fencer/` carries each one out and proves its result."""
