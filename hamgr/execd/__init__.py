"""hamgr-execd, the node executor: runs OCF agents, systemd units and init scripts for the leader."""
