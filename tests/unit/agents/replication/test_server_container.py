"""Which container of a pod is the server, and whether hamgr's arguments reach it."""

from pathlib import PurePosixPath

import pytest
from hamgr_agents.pod_template import TemplateError
from hamgr_agents.replication.instance_pod import Account, Instance, Server, find_data_directory, with_instance
from hamgr_agents.replication.server_command import explain_dormant_options, explain_unknown_command
from hamgr_agents.set_agent.single_server import choose_container

DATA = PurePosixPath("/var/lib/mysql")
MOUNT = {"name": "data", "mountPath": str(DATA)}
SERVER = {"name": "db", "image": "example.com/store:7", "volumeMounts": [MOUNT]}


def make_pod(*containers):
    return {"containers": list(containers), "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "c"}}]}


def test_an_exporter_that_is_listed_first_gets_no_arguments():
    template = {"spec": make_pod({"name": "exporter", "image": "exporter"}, SERVER)}
    made = with_instance(template, Instance(0), Server(Account("root"), Account("replica")))
    exporter, server, _ = made["spec"]["containers"]
    assert ("args" in exporter, "--server-id=1" in server["args"]) == (False, True)


@pytest.mark.parametrize(
    "first",
    [
        {"volumeMounts": [MOUNT | {"readOnly": True}]},
        {"volumeMounts": [MOUNT | {"mountPath": "/backup"}]},
        {"image": "mariadb:11.4", "command": ["sh", "-c", "while sleep 60; do mariadb-backup; done"]},
    ],
)
def test_a_sidecar_on_the_same_claim_is_not_taken_for_the_server(first):
    assert choose_container(make_pod(SERVER | first | {"name": "backup"}, SERVER), DATA, 3306, "") == SERVER


def test_two_containers_that_look_alike_are_refused_unless_one_is_named():
    pod = make_pod(SERVER | {"name": "backup"}, SERVER)
    with pytest.raises(ValueError, match="declare containerPort 3306"):
        choose_container(pod, DATA, 3306, "")
    assert choose_container(pod, DATA, 3306, "db") == SERVER


@pytest.mark.parametrize(
    "words",
    [
        {"command": ["sh", "-c", "exec docker-entrypoint.sh mariadbd"]},
        {"command": ["/bin/bash", "-ec"], "args": ["ulimit -n 9000\nexec mariadbd --port=3306"]},
        {"command": ["tini", "--", "bash", "-o", "pipefail", "-c", "mariadbd"]},
        {"args": ["sh", "-c", "mariadbd"]},
        {"command": ["sh", "-c", 'exec mariadbd "$@"']},  # the first argument would become $0
    ],
)
def test_a_shell_that_drops_arguments_is_refused(words):
    with pytest.raises(TemplateError, match="would drop the arguments"):
        find_data_directory(make_pod(SERVER | words), "")


@pytest.mark.parametrize(
    "words",
    [
        {},
        {"command": ["sh", "-c", 'exec mariadbd "$@"', "--"]},
        {"command": ["sh", "-c", 'exec "$0" "$@"'], "args": ["mariadbd"]},
        {"command": ["tini", "--", "/usr/sbin/mariadbd"]},
        {"command": ["/start.sh"], "args": ["--max-connections=9"]},
    ],
)
def test_a_command_that_passes_arguments_on_is_accepted(words):
    assert find_data_directory(make_pod(SERVER | words), "") == str(DATA)
    assert not explain_unknown_command(SERVER | words)


@pytest.mark.parametrize("command", [["/start.sh"], ["bash", "/scripts/start.sh"]])
def test_a_script_that_may_drop_arguments_is_named(command):
    assert "start.sh, which may drop" in explain_unknown_command(SERVER | {"command": command})


@pytest.mark.parametrize(
    ("argument", "name"),
    [
        ("--binlog-ignore-db=cache", "binlog_ignore_db"),
        ("--loose_binlog_do_db=app", "binlog_do_db"),
        ("--log-bin-index=/tmp/index", "log_bin_index"),
        ("--log-bin-index=index", ""),
    ],
)
def test_an_option_that_only_matters_with_a_binary_log_is_refused_without_one(argument, name):
    why = explain_dormant_options(SERVER | {"args": [argument]}, DATA)
    assert why.startswith(f"remove {name} ") if name else not why
