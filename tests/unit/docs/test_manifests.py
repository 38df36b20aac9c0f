"""The manifests in config/ are about one account and the same namespaces."""

from pathlib import Path

import yaml

from hamgr.kube.volume_stats import ACCOUNT

CONFIG = Path(__file__).parents[3] / "config"


def manifests(name: str) -> list[dict]:
    return list(yaml.safe_load_all((CONFIG / name).read_text()))


def test_the_admission_policy_is_about_the_account_and_the_namespaces_of_the_rights():
    rights = manifests("rbac.yaml")
    account = next(each["metadata"] for each in rights if each["kind"] == "ServiceAccount")
    makes_pods = [
        each for each in rights if each["kind"] == "Role" and any("pods" in r["resources"] for r in each["rules"])
    ]
    namespaces = [each["metadata"]["namespace"] for each in makes_pods]
    policy, binding = manifests("admission.yaml")
    user = f"system:serviceaccount:{account['namespace']}:{account['name']}"
    assert user in policy["spec"]["matchConditions"][0]["expression"]
    assert policy["spec"]["validations"][0]["expression"] == f"request.namespace in {namespaces}"
    assert binding["spec"]["policyName"] == policy["metadata"]["name"]
    assert policy["spec"]["failurePolicy"] == "Fail"


def test_the_account_whose_token_goes_to_kubelets_may_read_only_their_metrics():
    rights = manifests("rbac.yaml")
    (binding,) = [each for each in rights if any(one["name"] == ACCOUNT for one in each.get("subjects", ()))]
    (role,) = [
        each
        for each in rights
        if binding["roleRef"].items() >= {"kind": each["kind"], "name": each["metadata"]["name"]}.items()
    ]
    assert role["rules"] == [{"apiGroups": [""], "resources": ["nodes/stats"], "verbs": ["get"]}]
    assert len(binding["subjects"]) == 1
    assert "nodes/proxy" not in str(rights)
