"""Container images built from this machine's installed packages, without a container engine."""
