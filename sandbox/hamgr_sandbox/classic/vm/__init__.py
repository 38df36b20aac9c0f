"""A libvirt guest on the classic pair."""
