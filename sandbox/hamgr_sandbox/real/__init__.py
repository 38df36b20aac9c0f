"""The back end that runs Kubernetes' own programs and containerd on the sandbox's machines."""
