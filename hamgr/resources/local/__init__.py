"""What the leader, the CLI and the node executor share about OCF, systemd and LSB agents."""
