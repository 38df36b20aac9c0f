"""A command that needs a hamgrd does not wait for an answer when none runs."""

import pytest
import yaml
from fixtures.light_store import HOME, light_stores
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.cli.main import main
from hamgr.kube.objects import DEPLOYMENT


@pytest.mark.timeout(30)
@pytest.mark.parametrize("words", ["doctor", "protect deployment/db --yes", "protect --all --yes"])
def test_it_says_that_no_hamgrd_runs(tmp_path, monkeypatch, capsys, words):
    monkeypatch.setattr("hamgr.cli.absence._JOIN_S", 0)
    with light_stores(tmp_path) as stores:
        monkeypatch.setenv("KUBECONFIG", str(stores.kubeconfig))
        stores.kube.post(DEPLOYMENT.collection("default"), make_deployment("db")[-1])
        settings = tmp_path / "hamgrd.yaml"
        settings.write_text(yaml.safe_dump({"cluster": "t", "store": "kubernetes", "kubernetes": {"namespace": HOME}}))
        assert main(["--config", str(settings), *words.split()]) == 69
    assert "no hamgrd runs, so nothing fails over" in capsys.readouterr().err
