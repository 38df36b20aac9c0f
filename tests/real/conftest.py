"""Tests of what only a real Kubernetes has. `make test-real` runs them."""

from fixtures.back_end import IS_REAL

collect_ignore_glob = [] if IS_REAL else ["test_*.py"]
