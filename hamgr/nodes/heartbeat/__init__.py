"""Heartbeats between the hamgrds: a node that has fallen silent is noticed before its lease in etcd runs out."""
