"""The resetter: ends its node's TCP connections to the pods that the leader has fenced (docs/clients.md)."""
