"""Fixtures that every test may ask for; see the modules in tests/fixtures."""

import gc
import os
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from hamgr.masking import READ

# Whoever runs tests may have a shell that is set up for a cluster, the sandbox's or a real one: no test is to reach it.
_OF_A_CLUSTER = ("HAMGR_CONFIG", "HAMGR_CLUSTER", "HAMGR_ETCD_ENDPOINTS", "HAMGR_SANDBOX_DIR", "KUBECONFIG", "ETCDCTL_")
for _name in [name for name in os.environ if name.startswith(_OF_A_CLUSTER)]:
    del os.environ[_name]
if Path("~/.kube/config").expanduser().exists():  # `hamgr` without settings would use it
    os.environ["KUBECONFIG"] = os.devnull

# Trust no public authority: aiohttp would parse them all at each import, and pymysql for each connection.
os.environ["SSL_CERT_FILE"] = os.devnull

os.environ["PATH"] = f"{Path(__file__).parent / 'fixtures/bin'}{os.pathsep}{os.environ['PATH']}"  # for its `sync`

# A busy machine is no fault: hypothesis would fail a test for the time that one example takes.
settings.register_profile("hamgr", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("hamgr")
pytest.register_assert_rewrite("fixtures")  # what an audit has found is to be read in its failure
pytest_plugins = ["fixtures.chat", "fixtures.etcd", "fixtures.file_times", "fixtures.server_reports"]


def pytest_itemcollected(item: pytest.Item) -> None:
    if not item.path.is_relative_to(Path(__file__).with_name("unit")):
        item.add_marker(pytest.mark.extended(reason="is no unit test"))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """With several workers, files that compute are spread among those that wait for servers, or each kind would have
    the machine for itself in turn."""
    if not hasattr(config, "workerinput"):
        return
    files = list(dict.fromkeys(item.path for item in items))
    waiting = [file for file in files if "integration" in file.parts]
    # systemd's container keeps the mounts of tests beside it alive, and at the end it would run alone.
    contained = [file for file in waiting if "systemd" in file.parts]
    waiting = [file for file in waiting if file not in contained]
    at = next((number for number, file in enumerate(waiting) if "cli" in file.parts), 0)
    waiting[at:at] = contained
    computing = [file for file in files if file not in waiting]
    if waiting and computing:
        # The last ones are short, and fill the gaps at the end.
        place = {file: number / len(waiting) for number, file in enumerate(waiting)}
        place |= {file: 1.3 * number / len(computing) for number, file in enumerate(computing)}
        items.sort(key=lambda item: place[item.path])


def pytest_collection_finish() -> None:
    """Thousands of tests and all that they import stay until the end: no garbage collection need look at them again."""
    gc.freeze()


@pytest.fixture(autouse=True, scope="module")
def _forget_secrets():
    """A password such as "secret" that one file's tests have read would be masked in the next file's messages."""
    READ.__init__()
