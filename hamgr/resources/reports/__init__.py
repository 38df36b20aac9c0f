"""What hamgr reports of pairs and adopted databases, under their workloads' names. No decision reads it."""
