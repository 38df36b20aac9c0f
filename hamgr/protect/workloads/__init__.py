"""Workloads that Kubernetes keeps running, and that hamgr only fences: which they are, and whether it can."""
