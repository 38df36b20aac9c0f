"""Diagnoses a workload that is down on a live node, and keeps new pods off a node that is broken."""
