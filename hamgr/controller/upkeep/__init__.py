"""Looks after what a failover itself depends on: etcd and the CSI attacher."""
