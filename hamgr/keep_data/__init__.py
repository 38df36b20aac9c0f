"""Keep the data: watch the disks, take the scheduled snapshots, and watch the dumps."""
