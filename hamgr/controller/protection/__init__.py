"""The leader's work for protected workloads: further fences, taints, outages and their status."""
