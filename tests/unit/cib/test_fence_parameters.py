"""What a cluster file may say of fence agents: names alone, no programs, no orders, and secrets only with a warning."""

import pytest

from hamgr.cib.fence_parameters import is_powerful
from hamgr.clusterfile.fencing import open_secrets
from hamgr.clusterfile.load import ConfigError, load_yaml
from hamgr.resources.executor.registry import Registry


def read(device: str):
    text = f"cluster: t\nnodes: [n1]\nfencing: {{devices: [{{id: d, {device}}}], levels: [d]}}\n"
    return load_yaml(text, "f", Registry().specs())


@pytest.mark.parametrize("agent", ["fence_apc", "fence_ipmilan", "cloud", "/opt/site/fence_rack", "/opt/site/switch"])
def test_agents_are_names_of_fence_agents_or_absolute(agent):
    assert read(f"agent: {agent}").fencing.devices[0].agent == agent


@pytest.mark.parametrize("agent", ["sh", "reboot", "../fence_x", "fence_x/../../bin/sh", "fence_", "''"])
def test_other_programs_are_refused(agent):
    with pytest.raises(ConfigError, match="is not a fence agent: write fence_NAME"):
        read(f"agent: {agent}")


@pytest.mark.parametrize(
    ("params", "complaint"),
    [
        ('{"ip\\naction": x}', "is not a valid parameter name"),
        ("{action: off}", "'action' is set by hamgr"),
        ("{option: off}", "'option' is set by hamgr"),
        ("{passwd_script: /tmp/x}", "'passwd_script' names what the agent runs or writes as root"),
        ("{ssh_options: -oProxyCommand=id}", "'ssh_options' names what the agent runs or writes as root"),
        ("{ipmitool_path: /tmp/x}", "'ipmitool_path' names what the agent runs or writes as root"),
        ("{debug_file: /etc/passwd}", "'debug_file' names what the agent runs or writes as root"),
        ("{status-file: /etc/passwd}", "'status-file' names what the agent runs or writes as root"),
        ("{runonfail: /tmp/x}", "'runonfail' names what the agent runs or writes as root"),
        ("{openrc: /tmp/x}", "'openrc' names what the agent runs or writes as root"),
        ("{pcmk_host_argument: password_script}", "'password_script' does not tell an agent which machine"),
        (
            "{pcmk_host_map: 'n1:vm|reboot'}",
            ("pcmk_host_map: 'vm.reboot' contains a space, a leading - or a shell metacharacter"),
        ),
        ("{username: -oProxyCommand=/tmp/x}", "'username' contains a space, a leading - or a shell metacharacter"),
        ("{ipport: 22 -F /tmp/x}", "'ipport' contains a space, a leading - or a shell metacharacter"),
    ],
)
def test_parameters_that_would_make_their_writer_root_are_refused(params, complaint):
    with pytest.raises(ConfigError, match=complaint):
        read(f"agent: fence_apc, params: {params}")


@pytest.mark.parametrize("name", ["ip", "ipport", "login", "passwd", "identity_file", "api_path", "plug"])
def test_what_only_says_where_the_device_is_may_be_said(name):
    assert not is_powerful(name)


def test_a_password_in_the_file_is_a_warning():
    (told,) = open_secrets(read("agent: fence_apc, params: {ip: 10.0.0.9, passwd: x, snmp_priv_passwd: y}").fencing)
    assert told.startswith(
        "fence device d: passwd, snmp_priv_passwd in its params is visible to everyone who can read the cluster file"
    )
    assert open_secrets(read("agent: fence_apc, params: {ip: 10.0.0.9}, params-from: secret/d").fencing) == []


def test_passwords_and_lists_of_nodes_have_any_characters():
    params = """{passwd: "-a b;$", pcmk_host_map: "n1:1,2; n2:vm-2", pcmk_host_list: n1 n2, login: 'DOM\\me@site'}"""
    assert read(f"agent: fence_apc, params: {params}").fencing.devices
