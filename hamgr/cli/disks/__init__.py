"""A workload's claim and the new disks for it, as `snapshot`, `restore` and the conversions of a pair need them."""
