"""The cluster file from where somebody else keeps it."""
