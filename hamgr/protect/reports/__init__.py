"""Measures and words outages. Nothing here decides a step of a failover."""
