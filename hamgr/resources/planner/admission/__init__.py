"""Decides which planned actions run now, and why the others wait."""
