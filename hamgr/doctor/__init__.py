"""Checks whether a failover would work here. Used by `doctor`, `adopt`, `verify --ask-cluster` and `status`."""
