"""Rules for replicated sets: which instance may restart, and which may be primary."""
