"""The leader's side of fencing: it describes targets, decides when a fence may begin, and records the results."""
