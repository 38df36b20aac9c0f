"""Diagnoses a workload that is down on a live node, and moves it if another node would help."""
