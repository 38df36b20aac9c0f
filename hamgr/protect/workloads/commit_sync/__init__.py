"""Finds out from a pod's manifest whether its database acknowledges commits before they are on disk."""
