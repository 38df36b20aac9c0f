"""What the elected hamgrd does: its loop, its term of leadership, the requests that it answers, and the status."""
