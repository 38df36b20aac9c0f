"""Snapshots of a workload's claim: what the commands and the leader's schedule share."""
