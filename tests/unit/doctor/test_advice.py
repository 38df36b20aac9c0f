"""A remedy fits the way in which hamgr is installed."""

import pytest

from hamgr.advice import advise_new_manifest
from hamgr.kube.install import advise_namespaces, advise_upgrade


@pytest.fixture(autouse=True)
def _no_install(monkeypatch):
    for name in ("NOTIFY_SOCKET", "KUBERNETES_SERVICE_HOST", "HAMGR_RELEASE"):
        monkeypatch.delenv(name, raising=False)


def test_under_systemd_a_missing_right_is_granted_without_the_chart(monkeypatch):
    monkeypatch.setenv("NOTIFY_SOCKET", "/run/systemd/notify")
    remedies = {advise_new_manifest(), advise_upgrade("protectOnly=false"), advise_namespaces(["billing"])}
    assert remedies == {"Apply config/rbac.yaml of this version"}


def test_with_the_chart_a_missing_right_is_granted_in_the_values_file(monkeypatch):
    monkeypatch.setenv("HAMGR_RELEASE", "hamgr")
    assert advise_namespaces(["billing"]) == (
        "Add billing to `namespaces` in your values file, and repeat the install command"
    )
