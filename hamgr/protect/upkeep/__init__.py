"""Work around a failover: replacing a lost CSI attacher or pod, and resetting connections."""
