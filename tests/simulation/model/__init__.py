"""A Kubernetes cluster in memory. It knows the truth: which server ran on which disk, and when."""
