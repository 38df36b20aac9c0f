"""Fence devices: fence agents of ClusterLabs, and the cloud controller's word."""
