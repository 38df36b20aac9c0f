"""Takes a protected workload from a dead node, and follows it until it serves again."""
