"""`hamgr install` against the stand-in API server, with a `helm` that records how it was called."""

import base64
import gzip
import json
import os
import stat
import sys
from pathlib import Path

import pytest
import yaml
from fixtures.light_store import HOME, light_stores

from hamgr.cli.exits import CommandError
from hamgr.cli.kubectl import main
from hamgr.cli.render.grants import list_grants
from hamgr.cli.values_file import list_differences, set_image, set_webhook, split_image
from hamgr.kube import install
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import JOB, SECRET

ROOT = Path(__file__).parents[3]
MANIFESTS = ROOT / "config/kubernetes/hamgr.yaml"
IMAGE = "registry.example:5000/hamgr:1.10"
IMAGE_VALUES = {"repository": "registry.example:5000/hamgr", "tag": "1.10"}
ALERTS = [{"id": "chat", "webhook": "https://chat.example/hook/t0ken"}]
NESTED_ALIASES = "a0: &a0 {}\n" + "".join(f"a{n}: &a{n} {{x: *a{n - 1}, y: *a{n - 1}}}\n" for n in range(1, 40))
HELM = f"""#!{sys.executable}
import json, os, sys
call = {{"arguments": sys.argv[1:], "values": sys.stdin.read(), "env": dict(os.environ)}}
print(json.dumps(call), file=open("helm.log", "a"))
if "--dry-run=server" in sys.argv:
    print(json.dumps({{"manifest": open({str(MANIFESTS)!r}).read()}} | json.loads(os.environ.get("RENDERS", "{{}}"))))
sys.exit(os.environ.get("FAIL_AT") in sys.argv and "Error: it went wrong")
"""


class Desk:
    def __init__(self, stores, capsys, monkeypatch):
        self.stores, self._capsys, self._monkeypatch = stores, capsys, monkeypatch
        self.file = Path("values.yaml")

    def run(self, *words):
        code = main(["install", f"--kubeconfig={self.stores.kubeconfig}", *words])
        return code, "".join(self._capsys.readouterr())

    def list_installs(self):
        log = Path("helm.log")
        calls = map(json.loads, log.read_text().splitlines() if log.exists() else ())
        return [call for call in calls if "--dry-run=server" not in call["arguments"]]

    def add_release(self, values, name="guard", manifest=""):
        for module in ("kubectl", "install"):
            self._monkeypatch.setattr(f"hamgr.cli.{module}.find_install", lambda _kube: install.Install(HOME, name))
        record = gzip.compress(
            json.dumps({"chart": {"values": {"replicas": 0}}, "config": values, "manifest": manifest}).encode()
        )
        labels = {"owner": "helm", "name": "guard", "status": "deployed", "version": "1"}
        data = {"release": base64.b64encode(base64.b64encode(record)).decode()}
        self.stores.kube.post(SECRET.collection(HOME), {"metadata": {"name": "v1", "labels": labels}, "data": data})


@pytest.fixture
def desk(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("helm").write_text(HELM)
    Path("helm").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.defpath}")
    with light_stores(tmp_path) as stores:
        yield Desk(stores, capsys, monkeypatch)


def test_it_writes_the_doctors_values_shows_the_rights_and_gives_helm_the_same_cluster(desk, monkeypatch):
    monkeypatch.setenv("HELM_KUBECONTEXT", "production")
    code, shown = desk.run("--image", IMAGE, "--context=test", "--hamgr-namespace=ha", "--yes")
    assert code == 0, shown
    assert "The ServiceAccount hamgrd may:" in shown
    values = yaml.safe_load(desk.file.read_text())
    assert (values["profile"], values["protectOnly"], values["image"]) == ("light", True, IMAGE_VALUES)
    assert stat.S_IMODE(desk.file.stat().st_mode) == 0o600
    (call,) = desk.list_installs()
    assert call["arguments"][:4] == ["upgrade", "--install", "hamgr", str(ROOT / "config/chart")]
    assert {"--kube-context=test", "--namespace=ha", "--wait"} <= set(call["arguments"])
    assert call["values"] == desk.file.read_text()
    assert (call["env"]["KUBECONFIG"], call["env"].get("HELM_KUBECONTEXT")) == (str(desk.stores.kubeconfig), None)


def test_without_a_yes_a_new_file_stays_for_editing_and_an_old_one_keeps_its_image(desk):
    assert desk.run("--image", IMAGE, "--dry-run")[0] == 0
    assert not desk.file.exists()
    assert desk.run("--image", IMAGE)[0] == 64
    written = desk.file.read_text()
    assert desk.run("--image", "other/hamgr:2")[0] == 64
    assert (desk.file.read_text(), desk.list_installs()) == (written, [])
    assert desk.run("--image", "other/hamgr:2", "--yes")[0] == 0
    assert desk.file.read_text() == written.replace("registry.example:5000", "other").replace('"1.10"', '"2"')


def test_an_upgrade_shows_what_the_file_would_change_without_secrets(desk):
    desk.add_release({"profile": "light", "namespaces": ["shop", "billing"], "alerts": ALERTS, "image": IMAGE_VALUES})
    desk.file.write_text("profile: light\nnamespaces: [shop]\n")
    code, shown = desk.run("--image", IMAGE)
    assert code == 64
    assert 'namespaces: ["shop", "billing"] -> ["shop"]' in shown
    assert 'alerts: [{"id": "chat", "webhook": "https://chat.example"}] -> (the default)' in shown
    assert ("t0ken" in shown, "image." in shown) == (False, False)


def test_an_upgrade_without_a_file_keeps_the_values_and_the_name_of_the_release(desk):
    installed = {"profile": "etcd", "alerts": ALERTS, "image": {"repository": "old", "pullPolicy": "Always"}}
    desk.add_release(installed)
    assert desk.run("--image", IMAGE, "--yes")[0] == 0
    (call,) = desk.list_installs()
    assert call["arguments"][2] == "guard"
    assert yaml.safe_load(call["values"]) == installed | {"image": IMAGE_VALUES | {"pullPolicy": "Always"}}


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("replicaCount: 2\nprofile: web\n", "has no value replicaCount"),
        ("image: {repository: shop}\nresources: {}\n", "is not hamgr's values file"),
        ("namespaces: [shop]\nimage: {repository: shop}\n", "is not hamgr's values file"),
        ("", "is not hamgr's values file"),
        ("profile: light\nalerts: [{id: a, webhok: t0ken}]\n", "alerts[0].webhok (did you mean webhook?). Correct it"),
        ("profile: light\nsettings: {times: {member_ttl: 5s, ttl: 5s}}\n", "has no value settings.times.ttl"),
        (f"profile: light\n{NESTED_ALIASES}", "aliases (*name) expand to more than"),
        ("profile: light\n---\nprofile: etcd\n", "is not valid YAML: line 2"),
        ("- a\n", "is not hamgr's values file"),
        ("profile: light\npingUrl: [https://ping.example/t0ken\n", "is not valid YAML: line 3"),
    ],
)
def test_a_foreign_or_broken_file_is_refused_and_left_alone(desk, text, why):
    desk.file.write_text(text)
    code, shown = desk.run("--image", IMAGE, "--yes")
    assert (code, why in " ".join(shown.split()), "t0ken" in shown) == (78, True, False)
    assert (desk.file.read_text(), desk.list_installs()) == (text, [])


def test_an_install_that_helm_does_not_own_is_refused(desk):
    desk.add_release({}, name="")
    code, shown = desk.run("--image", IMAGE, "--yes")
    assert (code, "but not by Helm" in shown, desk.file.exists()) == (1, True, False)


@pytest.mark.parametrize(
    ("words", "why"), [((), "--image is needed"), (("--image", IMAGE, "-n", "default"), "with --hamgr-namespace")]
)
def test_wrong_options_write_nothing(desk, words, why):
    code, shown = desk.run(*words, "--yes")
    assert (code, why in shown, desk.file.exists()) == (64, True, False)


@pytest.mark.parametrize(
    ("option", "why"), [("--dry-run=server", "Helm refuses the install: it went wrong"), ("--wait", "Helm has failed")]
)
def test_a_failure_of_helm_is_a_failure(desk, monkeypatch, option, why):
    monkeypatch.setenv("FAIL_AT", option)
    code, shown = desk.run("--image", IMAGE, "--yes")
    assert (code, why in shown) == (1, True)


def test_a_failed_upgrade_says_that_failovers_may_be_off(desk, monkeypatch):
    desk.add_release({"profile": "light"})
    monkeypatch.setenv("FAIL_AT", "--wait")
    code, shown = desk.run("--image", IMAGE, "--yes")
    assert (code, "may not fail over" in " ".join(shown.split())) == (1, True)


@pytest.mark.parametrize("has_passed", [False, True])
def test_a_failed_upgrade_says_that_nothing_has_changed_only_while_its_check_is_there(desk, monkeypatch, has_passed):
    desk.add_release({"profile": "light"})
    labels = {"app.kubernetes.io/name": "hamgr", "app.kubernetes.io/component": "image-check"}
    job = {"kind": "Job", "metadata": {"name": "guard-image-check", "namespace": HOME, "labels": labels}}
    monkeypatch.setenv("RENDERS", json.dumps({"hooks": [{"manifest": json.dumps(job)}]}))
    monkeypatch.setenv("FAIL_AT", "--wait")
    get, left = Kube.get, {} if has_passed else {JOB.path("guard-image-check", HOME): job}
    monkeypatch.setattr(Kube, "get", lambda kube, path, **more: left.get(path) or get(kube, path, **more))
    shown = " ".join(desk.run("--image", IMAGE, "--yes")[1].split())
    assert ("may not fail over" in shown, "are unchanged" in shown) == (has_passed, not has_passed)


def test_a_dry_run_refuses_a_new_typo_but_not_one_that_the_release_has(desk):
    desk.add_release({"profile": "light", "alerts": [{"id": "a", "note": "mine"}]})
    desk.file.write_text("profile: light\nalerts: [{id: b}, {id: a, note: mine}]\n")
    assert desk.run("--image", IMAGE, "--dry-run")[0] == 0
    desk.file.write_text("profile: light\nnamespace: [shop]\n")
    code, shown = desk.run("--image", IMAGE, "--dry-run")
    assert (code, "namespace (did you mean namespaces?). Correct it" in " ".join(shown.split())) == (78, True)


def test_a_dry_run_shows_the_charts_warnings(desk, monkeypatch):
    notes = "hamgr is starting.\n\nWARNING: two\nlines.\n\nWARNING: one.\nWARNING: another."
    monkeypatch.setenv("RENDERS", json.dumps({"info": {"notes": notes}}))
    shown = desk.run("--image", IMAGE, "--dry-run")[1]
    assert shown.endswith("WARNING: two\nlines.\nWARNING: one.\nWARNING: another.\n")
    assert "is starting" not in shown


@pytest.mark.parametrize("image", ["", "image: {tag: old}\n"])
def test_a_file_with_a_closing_marker_is_installed(desk, image):
    desk.file.write_text(f"---\nprofile: light\n{image}---  # end\n\n")
    assert desk.run("--image", IMAGE, "--yes")[0] == 0
    assert list(yaml.safe_load_all(desk.file.read_text())) == [{"profile": "light", "image": IMAGE_VALUES}, None]


def test_a_file_with_only_additions_leads_to_the_installed_values(desk):
    desk.add_release({"profile": "light", "namespaces": ["shop"]})
    desk.file.write_text("alerts: []\n")
    code, shown = desk.run("--image", IMAGE, "--yes")
    assert (code, "which gets the installed values" in " ".join(shown.split())) == (78, True)


def test_a_missing_helm_is_named(desk, monkeypatch):
    monkeypatch.setenv("PATH", "/nonexistent")
    assert desk.run("--image", IMAGE) == (69, "hamgr: cannot find `helm` on the PATH: install Helm 3.14 or later\n")


@pytest.mark.parametrize(
    "image",
    [
        "",
        "image:\n",
        "image: {}\n",
        "image: {pullPolicy: Always}\n",
        'image: {repository: a, tag: "1"}\n',
        "image:\n  # ours\n  repository: a  # a mirror\n  tag:\n",
        "image:\n  pullSecrets:\n    - name: a\n",
        "image: {tag: old}\nimage: {tag: newer}\n",
    ],
)
def test_the_image_is_set_and_all_comments_stay(image):
    before = f"# mine\nprofile: light\n{image}# next\nnamespaces: [shop]  # last"
    after = set_image(before, IMAGE_VALUES, Path())
    assert IMAGE_VALUES.items() <= yaml.safe_load(after)["image"].items()
    assert after.count("#") == before.count("#")


def test_an_image_that_another_value_refers_to_is_not_edited():
    with pytest.raises(CommandError, match="set it there yourself"):
        set_image("image: {tag: &v old}\nsite: *v\n", IMAGE_VALUES, Path())


def test_a_digest_stays_in_the_repository_and_a_port_is_no_tag():
    pinned = f"example/hamgr:1@sha256:{'a' * 64}"
    assert split_image(pinned) == {"repository": pinned, "tag": ""}
    for wrong in ("registry.example:5000/hamgr", "https://example/hamgr:1", "a b:1", ""):
        with pytest.raises(ValueError, match="is not an image with a tag"):
            split_image(wrong)


def test_a_changed_secret_is_named_but_not_shown():
    old, new = ({"pingUrl": f"https://ping.example/{token}"} for token in ("one", "two"))
    assert list(list_differences(old, new)) == ["pingUrl: a secret in it changes"]


def test_the_keys_of_a_power_fence_or_a_device_are_not_shown():
    params = {"access_key": "AKID-1", "secret_key": "s3cret", "SecretId": "AKID-2", "region": "eu-west-1"}
    values = {"settings": {"power-fence": {"params": params}}, "fencing": {"devices": [{"id": "a", "params": params}]}}
    shown = "\n".join((*list_differences({}, values), *list_differences(values, {})))
    assert ("AKID" in shown, "s3cret" in shown, shown.count("eu-west-1")) == (False, False, 4)


def test_the_group_root_is_shown_with_what_it_allows():
    volume = {"hostPath": {"path": "/var/lib/kubelet"}}
    pod = {"securityContext": {"supplementalGroups": [0]}, "volumes": [volume]}
    (line,) = list_grants([{"kind": "DaemonSet", "metadata": {"name": "a"}, "spec": {"template": {"spec": pod}}}], "ha")
    assert "the group root (it can read the Secrets" in line


def switch_context(config):
    config["contexts"].append(config["contexts"][0] | {"name": "production"})
    config["current-context"] = "production"


def answer_after(desk, monkeypatch, change):
    def confirm(*_):
        config = yaml.safe_load(desk.stores.kubeconfig.read_text())
        change(config)
        desk.stores.kubeconfig.write_text(yaml.safe_dump(config))

    monkeypatch.setattr("hamgr.cli.install.confirm", confirm)
    return desk.run("--image", IMAGE)


def test_helm_gets_the_context_that_the_question_was_about(desk, monkeypatch):
    assert answer_after(desk, monkeypatch, switch_context)[0] == 0
    assert "--kube-context=test" in desk.list_installs()[0]["arguments"]


def test_nothing_is_installed_if_the_context_gets_another_server_during_the_question(desk, monkeypatch):
    _, shown = answer_after(
        desk, monkeypatch, lambda c: c["clusters"][0]["cluster"].update(server="http://127.0.0.1:1")
    )
    assert ("context test now leads to" in shown, desk.list_installs()) == (True, [])


def test_nothing_is_installed_over_a_release_that_appears_during_the_question(desk, monkeypatch):
    _, shown = answer_after(desk, monkeypatch, lambda _config: desk.add_release({"profile": "light"}))
    assert ("the installed release has changed" in shown, desk.list_installs()) == (True, [])


def test_the_grants_are_those_of_bound_roles_and_of_pods_with_host_access():
    def bind(role, namespace):
        metadata = {"name": role, "namespace": namespace}
        reference = {"kind": "ClusterRole", "name": role}
        return {"kind": "RoleBinding", "metadata": metadata, "roleRef": reference, "subjects": [{"name": "hamgrd"}]}

    rules = [{"resources": ["pods"], "verbs": ["delete", "get"]}, {"resources": ["secrets"], "verbs": ["list"]}]
    pod = {"hostNetwork": True, "containers": [{"securityContext": {"runAsUser": 0}}]}
    objects = [
        {"kind": "ClusterRole", "metadata": {"name": "fence"}, "rules": rules},
        {"kind": "Role", "metadata": {"name": "unbound"}, "rules": [{"resources": ["nodes"], "verbs": ["get"]}]},
        *(bind("fence", "shop"), bind("fence", "billing"), bind("admin", "")),
        {"kind": "DaemonSet", "metadata": {"name": "resetter"}, "spec": {"template": {"spec": pod}}},
    ]
    assert list(list_grants(objects, "ha")) == [
        "The ServiceAccount hamgrd may:",
        "  in namespace shop, billing: delete/read pods; read secrets",
        "  in namespace ha: use ClusterRole admin",
        "The pods of DaemonSet resetter get the host's network, the user root.",
    ]


def test_one_run_installs_with_a_webhook_and_shows_no_token(desk):
    code, shown = desk.run("--image", IMAGE, "--webhook", ALERTS[0]["webhook"], "--yes")
    (call,) = desk.list_installs()
    assert (code, "t0ken" in shown) == (0, False)
    assert yaml.safe_load(call["values"])["alerts"] == ALERTS
    assert call["values"] == desk.file.read_text()


@pytest.mark.parametrize("url", ["chat.example/t0ken", "https://chat.example/t0ken\nprofile: etcd", "", "https://"])
def test_a_webhook_that_is_no_url_is_refused_without_its_text(desk, url):
    code, shown = desk.run("--image", IMAGE, "--webhook", url, "--yes")
    assert (code, "t0ken" in shown, desk.file.exists()) == (64, False, False)


@pytest.mark.parametrize(
    "alerts",
    [
        "",
        "alerts:\n",
        "alerts: []\n",
        "alerts: [{id: chat, webhook: https://old.example}]\n",
        "alerts:\n  - id: chat\n    webhook: 'https://old.example'\n",
    ],
)
def test_the_webhook_is_written_as_text_and_the_rest_of_the_file_stays(alerts):
    url = 'https://chat.example/hook?a="1"&b={{.x}}#c\\'
    text = set_webhook(f"# mine\n{alerts}profile: light  # small\n", url, Path("values.yaml"))
    assert yaml.safe_load(text) == {"profile": "light", "alerts": [{"id": "chat", "webhook": url}]}
    assert ("# mine" in text, "# small" in text) == (True, True)
    assert set_webhook(text, url, Path("values.yaml")) == text


@pytest.mark.parametrize("alerts", ["[{id: pager, webhook: https://pager.example}]", "[text]", "text"])
def test_a_webhook_replaces_no_other_alert(alerts):
    with pytest.raises(CommandError, match="add the webhook there"):
        set_webhook(f"profile: light\nalerts: {alerts}\n", "https://chat.example", Path("values.yaml"))


def test_an_upgrade_with_the_same_rights_lists_none(desk):
    desk.add_release({"profile": "light", "image": IMAGE_VALUES}, manifest=MANIFESTS.read_text())
    assert desk.run("--dry-run") == (0, "The rights stay as they are.\nThe values are those already installed.\n")


def test_an_upgrade_shows_only_the_rights_that_change(desk):
    earlier = MANIFESTS.read_text().replace("nodes/stats", "nodes/metrics")
    desk.add_release({"profile": "light", "image": IMAGE_VALUES}, manifest=earlier)
    assert desk.run("--dry-run")[1].splitlines()[:-1] == [
        "The ServiceAccount hamgrd-disk-usage may now also:",
        "  in the whole cluster: read nodes/stats",
        "The ServiceAccount hamgrd-disk-usage may no longer:",
        "  in the whole cluster: read nodes/metrics",
    ]
