"""What a mistyped command line ends with: a sentence that says what to type instead, and a documented exit code."""

import pytest

from hamgr.api.exits import WHEN
from hamgr.cli.main import main

USAGE, NO_INPUT, CONFIG, NO_OBJECT = 64, 66, 78, 105
WRONG_FILE = "cluster: shop\nnodes: [n1]\nresources:\n  - {id: db, agent: mariabd}\n"

# What was typed, the exit code, a part of the last line on stderr.
TABLE = (
    # commands
    ("stats", USAGE, "there is no command 'stats' (did you mean 'status'?)"),
    ("mvoe db n1", USAGE, "there is no command 'mvoe' (did you mean 'move'?)"),
    ("restrat db", USAGE, "there is no command 'restrat' (did you mean 'restart'?)"),
    ("xyzzy", USAGE, "there is no command 'xyzzy': `hamgr --help-all` lists them"),
    ("crm_mon -1", USAGE, "there is no command 'crm_mon': it is `hamgr status` here"),
    ("stonith history", USAGE, "there is no command 'stonith': it is `hamgr fence` here"),
    ("get pods", USAGE, "there is no command 'get': it is `hamgr list` here"),
    ("config shwo", USAGE, "No such command 'shwo'. Did you mean 'show'?"),
    ("ticket gratn t", USAGE, "No such command 'gratn'. Did you mean 'grant'?"),
    ("snapshot lst deployment/db", USAGE, "No such command 'lst'"),
    ("snapshot db --keep none", USAGE, "Invalid value for '--keep'"),
    ("failcount rest", USAGE, "No such command 'rest'. Did you mean 'reset'?"),
    ("sandbox crush n1", USAGE, "No such command 'crush'. Did you mean 'crash'?"),
    # options
    ("--confg x status", USAGE, "No such option '--confg'. Did you mean '--config'?"),
    ("status --ful", USAGE, "No such option '--ful'. Did you mean '--full'?"),
    ("refresh --nod n1", USAGE, "No such option '--nod'. Did you mean '--node'?"),
    ("simulate --node-fial n1 x.xml", USAGE, "--node-fail"),
    ("status -o xml", USAGE, "'xml' is not one of 'text', 'json', 'yaml'"),
    ("incident -o pdf", USAGE, "'pdf' is not one of 'text', 'json', 'yaml', 'html'"),
    # what is missing
    ("move", USAGE, "Missing argument 'RESOURCE'"),
    ("move db", USAGE, "Missing argument 'NODE'"),
    ("ban db", USAGE, "Missing argument 'NODE'"),
    ("clear", USAGE, "Missing argument 'RESOURCE'"),
    ("unfence", USAGE, "Missing argument 'NODE'"),
    ("fence test", USAGE, "Missing argument 'DEVICE'"),
    ("config rollback", USAGE, "Missing argument 'REVISION'"),
    ("config diff", USAGE, "name one file or one revision"),
    ("apply", USAGE, "Missing option '-f' / '--file'"),
    ("apply cluster.yaml", USAGE, "Missing option '-f' / '--file'"),
    ("verify", USAGE, "Missing argument 'FILE'"),
    ("set db", USAGE, "Missing argument 'KEY=VALUE...'"),
    ("standby", USAGE, "Missing argument 'NODE'"),
    ("maintenance", USAGE, "Missing argument '{on|off}'. Choose from: on, off"),
    ("attribute set n1", USAGE, "Missing argument 'NAME'"),
    ("ticket grant", USAGE, "Missing argument 'TICKET'"),
    ("switchover", USAGE, "Missing argument 'RESOURCE'"),
    ("reseed", USAGE, "Missing argument 'INSTANCE'"),
    ("advise", USAGE, "Missing argument 'NODE'"),
    ("debug start", USAGE, "Missing argument 'RESOURCE'"),
    ("simulate", USAGE, "name one thing to simulate: a CIB.xml, a cluster file, or --live"),
    # what is too much, or contradicts itself
    ("status now", USAGE, "Got unexpected extra argument (now)"),
    ("cleanup a b", USAGE, "Got unexpected extra argument (b)"),
    ("drain n1 n2", USAGE, "Got unexpected extra argument (n2)"),
    ("wait 5min", USAGE, "Got unexpected extra argument (5min)"),
    ("events --follow --until 03:00", USAGE, "--follow and --until cannot be combined: choose one of them"),
    ("incident --last --since 2h", USAGE, "ID, --last and --since cannot be combined: give one of them"),
    ("status --watch -s", USAGE, "--simple and --watch cannot be combined: choose one"),
    ("drill leader n1", USAGE, "the fault 'leader' takes no target: the current leader is killed"),
    ("drill trial", USAGE, "a trial takes the workload whose image and StorageClass it uses"),
    ("drill pod db --node n1", USAGE, "apply only to a trial"),
    ("drill node", USAGE, "the fault 'node' takes a node"),
    ("drill pod db --level volume", USAGE, "--level applies only to the fault 'node'"),
    # values
    ("move db n1 --lifetime -5min", USAGE, "'-5min' is not a duration: write a number and a unit, as in 500ms, 10s"),
    ("wait --timeout forever", USAGE, "'forever' is not a duration: write a number and a unit"),
    ("trace db --for 0s", USAGE, "'0s' would expire immediately"),
    ("trace db --for 2h", USAGE, "the maximum is one hour"),
    ("events --since yesterday", USAGE, "'yesterday' is not a time: write 2h for two hours ago, 03:12, or 2026-"),
    ("fence history -n -1", USAGE, "-1 is not in the range x>=1"),
    ("incident one", USAGE, "'one' is not a valid integer"),
    ("config rollback last", USAGE, "'last' is not a valid integer"),
    ("maintenance maybe", USAGE, "'maybe' is not one of 'on', 'off'"),
    (
        "debug strat db",
        USAGE,
        "'start', 'stop', 'promote', 'demote'. Did you mean 'start'?",
    ),
    ("drill conatiner db", USAGE, "Did you mean 'container'?"),
    ("drill pod db --window 25:00-26:00", USAGE, "'25:00-26:00': there is no such time of day"),
    ("list pods", USAGE, "'pods' is not one of 'resources', 'nodes'"),
    ("web --listen nowhere", USAGE, "'nowhere' is not a listen address: write HOST:PORT, as in 127.0.0.1:9435"),
    ("fence n1", USAGE, "Pass --yes, as there is no terminal to ask on"),
    # files, names, settings
    ("apply -f gone.yaml", NO_INPUT, "the cluster file gone.yaml cannot be read: No such file"),
    ("verify gone.yaml", NO_INPUT, "the cluster file gone.yaml cannot be read: No such file"),
    ("import gone.xml", NO_INPUT, "the CIB gone.xml cannot be read: No such file"),
    ("simulate gone.xml", NO_INPUT, "cannot read gone.xml: No such file"),
    ("--config gone.yaml status", NO_INPUT, "name hamgrd's settings file with --config or HAMGR_CONFIG"),
    (
        "verify wrong.yaml",
        CONFIG,
        "wrong.yaml:4:21: resources[0].agent: there is no agent 'mariabd' (did you mean 'mariadb'?)",
    ),
    ("--config wrong.yaml status", CONFIG, "wrong.yaml names no etcd endpoint: add `etcd: {endpoints:"),
    ("status", CONFIG, "hamgr: no kubeconfig found. Set KUBECONFIG, as for kubectl."),
    ("doctor", CONFIG, "hamgr: no kubeconfig found. Set KUBECONFIG, as for kubectl."),
    ("install --image hamgr", USAGE, "'hamgr' is not an image with a tag"),
    ("agents mariabd", NO_OBJECT, "there is no agent 'mariabd': did you mean mariadb?"),
)


@pytest.fixture(autouse=True)
def nowhere(monkeypatch, tmp_path):
    """A directory with a wrong cluster file, and no cluster."""
    for name in ("HAMGR_CONFIG", "HAMGR_ETCD_ENDPOINTS", "HAMGR_CLUSTER"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "wrong.yaml").write_text(WRONG_FILE)


@pytest.mark.parametrize(("typed", "code", "sentence"), TABLE, ids=[typed for typed, _, _ in TABLE])
def test_it_ends_with_a_sentence_and_a_documented_code(typed, code, sentence, capsys):
    assert main(typed.split()) == code
    captured = capsys.readouterr()
    assert sentence in captured.err.splitlines()[-1]
    assert "Traceback" not in captured.out + captured.err
    assert code in WHEN
