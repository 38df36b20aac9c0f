"""The resetter: ends its node's TCP connections to and from the pods of a lost node (docs/clients.md)."""
