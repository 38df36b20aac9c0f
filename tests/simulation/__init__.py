"""Plays the schedules of `fixtures.protected_campaign` against real hamgrds and a model of Kubernetes."""
