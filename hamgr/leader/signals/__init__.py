"""What a leader tells Kubernetes of the cluster, for people who look there. Nothing decides anything from it."""
