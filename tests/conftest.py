"""Fixtures that every test may ask for; see the modules in tests/fixtures."""

import os

import pytest
from hypothesis import HealthCheck, settings

# Whoever runs tests may have a shell that is set up for a cluster, the sandbox's or a real one: no test is to reach it.
_OF_A_CLUSTER = ("HAMGR_CONFIG", "HAMGR_CLUSTER", "HAMGR_ETCD_ENDPOINTS", "HAMGR_SANDBOX_DIR", "KUBECONFIG", "ETCDCTL_")
for _name in [name for name in os.environ if name.startswith(_OF_A_CLUSTER)]:
    del os.environ[_name]

# A busy machine is no fault: hypothesis would fail a test for the time that one example takes.
settings.register_profile("hamgr", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("hamgr")
pytest.register_assert_rewrite("fixtures")  # what an audit has found is to be read in its failure
pytest_plugins = ["fixtures.etcd"]
