"""Watches the disks of workloads: how full they are, and whether each claim still has its own."""
