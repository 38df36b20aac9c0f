"""Stand-ins for the Pacemaker commands that OCF agents call."""
