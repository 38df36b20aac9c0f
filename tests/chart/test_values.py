"""The chart's schema, and the values that become hamgrd's presets."""

import base64
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from hamgr.clusterfile.alerts import AlertEntry
from hamgr.clusterfile.fencing import Fencing
from hamgr.clusterfile.load import load_yaml
from hamgr.clusterfile.preset_reader import read_presets
from hamgr.fencing.fencer.level_table import cluster_file_levels

helm = pytest.importorskip("helm_python", reason="Helm's engine comes as a library for x86-64 alone")
kubernetes_validate = pytest.importorskip("kubernetes_validate")

ROOT = Path(__file__).parents[2]
CHART = ROOT / "config/chart"
EXAMPLES = [
    text
    for page in ("reference/alerts.md", "reference/values.md", "modes/gitops.md")
    for text in re.findall(r"```yaml\n(.*?)```", (ROOT / "docs" / page).read_text(), re.DOTALL)
]


def render(text):
    """Return the objects by kind and name, and the warnings of the notes."""
    values = {"profile": "light"} | yaml.safe_load(text)
    files = helm.Chart.load(CHART).render(values, name="hamgr", namespace="hamgr-system")
    warnings = re.findall("WARNING: (?:the value )?(\\S+)", files.pop("hamgr/templates/NOTES.txt"))
    objects = (each for text in files.values() for each in yaml.safe_load_all(text) if each)
    return {(each["kind"], each["metadata"]["name"]): each for each in objects}, warnings


def find_presets(objects):
    secret = objects.get(("Secret", "hamgr-presets"))
    text = base64.b64decode(secret["data"]["presets.yaml"]).decode() if secret else ""
    return read_presets(text, cluster_file_levels())


def find_pod(objects):
    return objects["Deployment", "hamgr"]["spec"]["template"]


def test_the_schema_is_current_and_knows_the_keys_of_the_cluster_file():
    assert subprocess.run([sys.executable, ROOT / "tools/chart_schema.py", "--check"], check=False).returncode == 0
    values = json.loads((CHART / "values.schema.json").read_text())["properties"]
    assert values.keys() - {"global"} == yaml.safe_load((CHART / "values.yaml").read_text()).keys()
    for model, schema in ((Fencing, values["fencing"]), (AlertEntry, values["alerts"]["items"])):
        assert {each.alias for each in model.model_fields.values()} <= schema["properties"].keys()


@pytest.mark.parametrize("text", EXAMPLES, ids=range(len(EXAMPLES)))
def test_helm_kubernetes_and_hamgrd_accept_each_example_of_the_manual(text):
    objects, warnings = render(text)
    assert (warnings, find_presets(objects).problems) == ([], {})
    kubernetes_validate.validate(objects["Deployment", "hamgr"], "1.33", strict=True)
    if list(yaml.safe_load(text)) == ["alerts"]:
        assert len(load_yaml(text, "cluster.yaml").section.alerts) == len(find_presets(objects).section.alerts)


def test_fencing_values_reach_hamgrd_with_the_right_to_their_secret():
    device = "{id: pdu, agent: fence_apc, action: off, params-from: secret/pdu}"
    objects, _ = render(f"fencing: {{timeout: 150, max-fences: '7', drivers: [a.b], devices: [{device}]}}")
    found = load_yaml("cluster: c", "").with_presets(find_presets(objects)).fencing
    assert (found.levels[0].timeout, found.max_fences, found.drivers) == ("150", 7, ("a.b",))
    assert found.devices[0].action == "off"
    assert objects["Role", "hamgrd-fence-secrets"]["rules"][0]["resourceNames"] == ["pdu"]


def test_a_pasted_url_is_only_in_a_secret_and_no_alerts_secret_is_needed_to_start():
    values = "{caSecret: ca, alerts: [{id: a, webhook: 'https://example.com/T0KEN'}, {id: b, webhook: secret/b}]}"
    objects, _ = render(values)
    assert base64.b64decode(objects["Secret", "hamgr-alert-urls"]["data"]["a"]) == b"https://example.com/T0KEN"
    assert "T0KEN" not in str(objects)
    _, _, *sources = find_pod(objects)["spec"]["volumes"][0]["projected"]["sources"]
    assert [each["secret"]["optional"] for each in sources] == [True] * 3
    assert find_pod(render(values.replace("T0KEN", "NEW"))[0]) != find_pod(objects)


def test_the_passwords_of_devices_and_alerts_are_only_in_a_secret():
    values = """
    fencing: {levels: [volume, pdu], devices: [{id: pdu, agent: fence_ipmilan, params: {password: T0KEN}}]}
    alerts: [{id: mail, path: mail.sh, params: {smtp_password: T0KEN}, recipients: [{value: T0KEN}]}]
    """
    objects, _ = render(values)
    presets = find_presets(objects)
    assert (repr(presets.section).count("T0KEN"), presets.problems) == (3, {})
    assert "T0KEN" not in str((objects, presets.publish()))
    assert {"secret": {"name": "hamgr-presets"}} in find_pod(objects)["spec"]["volumes"][0]["projected"]["sources"]
    assert find_pod(render(values.replace("T0KEN", "NEW"))[0]) != find_pod(objects)


def test_the_site_reaches_hamgrd_and_the_ping_url_is_only_in_a_secret():
    objects, _ = render("{site: 'shop, Oslo', pingUrl: 'https://example.com/T0KEN'}")
    settings = yaml.safe_load(objects["ConfigMap", "hamgr"]["data"]["hamgrd.yaml"])
    assert settings["alerts"] == {"site": "shop, Oslo", "ping-url": "secret/hamgr-alert-urls/0-ping"}
    assert base64.b64decode(objects["Secret", "hamgr-alert-urls"]["data"]["0-ping"]) == b"https://example.com/T0KEN"
    assert "secrets/hamgr-alert-urls/0-ping" in str(find_pod(objects))
    assert "T0KEN" not in str(objects)


def test_a_numeric_tag_and_both_lists_of_pull_secrets_reach_the_pods():
    objects, _ = render("{profile: etcd, image: {tag: 20270102.0, pullSecrets: [{name: a}]}, imagePullSecrets: [b, a]}")
    pods = [each["spec"]["template"]["spec"] for each in objects.values() if "template" in each.get("spec", {})]
    assert all(pod["imagePullSecrets"] == [{"name": "a"}, {"name": "b"}] for pod in pods)
    assert {image for pod in pods if "etcd" not in (image := pod["containers"][0]["image"])} == {"hamgr:20270102"}


def test_the_accounts_annotations_join_the_role_of_the_power_fence():
    objects, _ = render("{powerFence: 'arn:aws:iam::1:role/r', serviceAccount: {annotations: {a: 86400}}}")
    annotations = objects["ServiceAccount", "hamgrd"]["metadata"]["annotations"]
    assert annotations == {"a": "86400", "eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/r"}


@pytest.mark.parametrize(
    ("values", "named"),
    [
        ("{global: {a: 1}, replicas: '2', metricsPort: '9433', nodeSelector: [], attacherLease: false}", []),
        ("{fencing: null, options: null, alerts: null, serviceAccount: null, settings: null, caSecret: null}", []),
        ("{replaceAtacher: true, image: {tags: a}}", ["image.tags", "replaceAtacher"]),
        ("settings: {membr-ttl: 5s}", ["settings.membr-ttl"]),
        ("{fencing: true, alerts: {enabled: true}, serviceAccount: own}", ["alerts", "fencing", "serviceAccount"]),
        ("{fencing: {enabled: false}, alerts: [mail, {id: a}]}", ["alerts[0]", "alerts[1]", "fencing.enabled"]),
        ("options: {fencing-enabled: false}", ["options.fencing-enabled"]),
        ("networkPolicy: {enabled: maybe}", ["networkPolicy.enabled"]),
    ],
)
def test_values_that_have_no_effect_still_install_and_are_named(values, named):
    assert render(values) == (render("{}")[0], named)


@pytest.mark.parametrize(
    ("values", "valid_part", "named"),
    [
        ("fencing: {timeout: soon, wait: 5s}", "fencing: {wait: 5s}", "fencing.timeout"),
        ("fencing: {max-fences: 0}", "{}", "fencing.max-fences"),
        ("fencing: {drivers: [a b, c.d]}", "fencing: {drivers: [c.d]}", "fencing.drivers[0]"),
        ("options: {workload-recovery: never}", "{}", "options.workload-recovery"),
        (
            "{fencing: {timeout: 9s}, options: {fencing-timeout: 8s}}",
            "fencing: {timeout: 9s}",
            "options.fencing-timeout",
        ),
        ("alerts: [{id: a, webhook: example.com/T0KEN}]", "{}", "alerts[0].webhook"),
        ("alerts: [{id: a, path: a, select: [all]}]", "alerts: [{id: a, path: a}]", "alerts[0].select[0]"),
        ("alerts: [{id: a, path: a}, {id: a, path: b}]", "alerts: [{id: a, path: a}]", "alerts[1]"),
        ("alerts: [{id: a, path: a, webhook: 'https://example.com/T0KEN'}]", "{}", "alerts[0]"),
        ("caSecret: My CA", "{}", "caSecret"),
    ],
)
def test_an_invalid_value_that_earlier_charts_ignored_is_named_by_the_notes_and_the_status(values, valid_part, named):
    objects, warnings = render(values)
    presets = find_presets(objects)
    ((problem,),) = presets.problems.values()
    assert (warnings, problem.partition(": it must ")[0]) == ([named], named)
    assert named.startswith(*presets.problems)
    assert presets.section == find_presets(render(valid_part)[0]).section
    assert "T0KEN" not in str((objects, presets))
    assert ("Secret", "hamgr-alert-urls") not in objects


@pytest.mark.parametrize(
    ("values", "error"),
    [
        ("fencing: {levels: [volum]}", "choose from volume, node, manual"),
        ("fencing: {levels: [watchdog]}", "fencing has no level"),
        ("fencing: {levels: {node: true}}", "fencing.levels must be a list"),
        ("fencing: {levels: [{level: volume, timeout: soon}]}", "fencing.levels[0].timeout must be a duration"),
        ("fencing: {levels: [[pdu]]}", "names the device pdu"),
        ("fencing: {devices: [{id: pdu}]}", "fencing.devices[0] needs the key agent"),
        ("fencing: {devices: [{id: a, agent: cloud}, {id: a, agent: cloud}]}", "fencing.devices[1] must have an id"),
        ("settings: {times: {settle: long}}", "settings.times.settle must be a duration"),
        ("namespaces: shop", "want array"),
        ("pingUrl: example.com/ping", "pingUrl must be a URL"),
        ("namespaces: ['*']", "set protectAllNamespaces=true"),
        ("namespaces: [no]", "put the name in quotes"),
        ("namespaces: ['a,b']", 'namespaces lists "a,b", which is not'),
        ("image: {repository: 'hamgr:v1', tag: v2}", "has a tag already"),
    ],
)
def test_a_value_that_never_worked_or_would_weaken_fencing_is_refused_by_its_name(values, error):
    with pytest.raises(helm.HelmError, match=re.escape(error)):
        render(values)


@pytest.mark.parametrize("mode", ["protectOnly: true", "admissionPolicies: true"])
@pytest.mark.parametrize(("typed", "names"), [("null", set()), ("[2024, 'no', 2024.0]", {"2024", "no"})])
def test_namespaces_may_be_empty_or_look_like_another_type(mode, typed, names):
    files = helm.Chart.load(CHART).render(yaml.safe_load(f"{{{mode}, namespaces: {typed}}}"), name="a", namespace="ha")
    objects = (each for name, text in files.items() if name.endswith("yaml") for each in yaml.safe_load_all(text))
    found = {each["metadata"]["namespace"] for each in objects if each and each["kind"] == "Role"}
    assert found == {"ha", "kube-node-lease", *names}


@pytest.mark.parametrize(
    ("image", "rendered"),
    [
        ("{repository: 'example.com:5000/hamgr', tag: v1}", "example.com:5000/hamgr:v1"),
        ("{repository: 'example.com:5000/hamgr:v1'}", "example.com:5000/hamgr:v1"),
        ("{repository: 'hamgr@sha256:0a'}", "hamgr@sha256:0a"),
        ("{repository: 'hamgr@sha256', tag: 0a}", "hamgr@sha256:0a"),
    ],
)
def test_the_repository_may_have_a_port_a_tag_or_a_digest(image, rendered):
    assert find_pod(render(f"image: {image}")[0])["spec"]["containers"][0]["image"] == rendered


def test_an_install_that_only_protects_has_no_policy_for_sets():
    def count(values):
        return sum(name.startswith("hamgr-sets-") for _, name in render(values)[0])

    assert (count("protectOnly: false"), count("protectOnly: true")) == (8, 0)


@pytest.mark.parametrize("is_upgrade", [False, True])
def test_the_notes_give_the_first_steps_only_at_the_install_and_name_no_cluster_file(is_upgrade):
    values = {"profile": "light", "protectOnly": True, "alerts": [{"id": "chat", "webhook": "https://example.com/"}]}
    files = helm.Chart.load(CHART).render(values, name="hamgr", is_install=not is_upgrade, is_upgrade=is_upgrade)
    notes = files["hamgr/templates/NOTES.txt"]
    assert [step in notes for step in ("hamgr protect", "alert test", "purge")] == [not is_upgrade] * 3
    assert ("hamgr doctor" in notes, "cluster file" in notes) == (True, False)
