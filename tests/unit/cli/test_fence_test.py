"""What `hamgr fence test` says about TKE's native nodes."""

from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from hamgr.cli import fencetools


@pytest.mark.parametrize(("machine", "is_warned"), [("tke:ap-chengdu:eks-1", True), ("cvm:ap-chengdu:ins-1", False)])
def test_it_says_that_a_native_node_may_be_unstoppable(monkeypatch, machine, is_warned):
    answer = SimpleNamespace(trouble="", states={"n1": f"running ({machine})"})
    monkeypatch.setattr(fencetools, "target", lambda _: None)
    monkeypatch.setattr(fencetools, "ask", lambda *_: answer)
    result = CliRunner().invoke(fencetools.test, ["power-fence"])
    assert (result.exception, "TKE may refuse to stop" in result.output) == (None, is_warned)
