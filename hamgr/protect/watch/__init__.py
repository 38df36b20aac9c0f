"""Finds out whether protected pods serve."""
