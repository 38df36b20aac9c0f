"""The cluster as values: its configuration, its records, and queries on both."""
