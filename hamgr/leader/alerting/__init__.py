"""The alerts of the kind `protection`: the notifier, and the watchers that read the status."""
