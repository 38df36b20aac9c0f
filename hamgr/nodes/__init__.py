"""Which nodes are alive: what is seen of each, and the verdict that follows from it."""
