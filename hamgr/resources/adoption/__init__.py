"""Hands a Deployment or StatefulSet to hamgr, and back to Kubernetes."""
