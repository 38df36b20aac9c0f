"""What of a cluster file is a secret to `hamgr report`."""

from hamgr.cli.cluster_secrets import secrets_of


def test_a_webhooks_url_is_one_but_for_its_host() -> None:
    alerts = [{"id": "chat", "webhook": "https://chat.example.com/hooks/T0KEN?x=1"}, {"id": "log", "path": "log.sh"}]
    assert list(secrets_of({"alerts": [*alerts, {"id": "other", "webhook": "file:/etc/hamgr/alerts/url"}]})) == [
        "hooks/T0KEN?x=1"
    ]
    assert list(secrets_of({"alerts": None})) == []
