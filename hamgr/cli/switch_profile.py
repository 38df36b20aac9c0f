"""`hamgr switch-profile`: close the store in use, so that the other profile can take its records."""

import time
from contextlib import closing
from dataclasses import replace

import click

from hamgr.advice import advise_values
from hamgr.api.exits import Exit
from hamgr.cli.cluster_file import parse_cluster_file
from hamgr.cli.connection import Target, find_cluster_name, find_own_namespace, open_kube, open_store, target
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import translate_errors
from hamgr.cli.leader_client import confirm
from hamgr.cluster.profile_choice import ETCD, LIGHT, fetch_secret, list_clusters, read_choice, write_choice
from hamgr.kube.gateway import Kube
from hamgr.nodes.executor_protocol import DECLARED
from hamgr.profile_switch import retire
from hamgr.resources.light_profile import find_unsupported, warn_about_sets
from hamgr.store.membership import MEMBERS, PROMISES
from hamgr.store.revisions import current
from hamgr.store.store import Store

_HAND_OVER_S = 60.0
_LOOK_S = 0.25


@click.command("switch-profile")
@click.argument("profile", type=click.Choice([LIGHT, ETCD]))
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@click.pass_context
def switch_profile(ctx: click.Context, profile: str, yes: bool) -> int:
    """Stop hamgr and carry its records over to the chart's other profile. Then run `helm upgrade` with that profile.

    No database restarts, but nothing fails over until the upgrade is done. Until then, the command with the former
    profile undoes the switch.
    """
    where = target(ctx)
    namespace = find_own_namespace(where)
    with translate_errors(), closing(open_kube(where)) as kube:
        secret = fetch_secret(kube, namespace)
        cluster = _choose_cluster(find_cluster_name(where), list_clusters(secret))
        choice = read_choice(secret, cluster)
        if choice.profile == profile and not choice.keys:
            click.echo(f"Cluster {cluster} uses the profile {profile} already.")
            return Exit.OK
        if choice.keys and choice.profile != profile:
            if choice.is_taken:
                raise CommandError(f"the profile {choice.profile} is importing the records: try again once it runs")
            write_choice(kube, namespace, cluster, replace(choice, profile=profile))
        elif not choice.keys:
            _await_hand_over(kube, namespace, cluster, _retire(where, profile, yes=yes))
    remedy = advise_values(f"Set `profile: {profile}` in")
    click.echo(
        f"The records of cluster {cluster} wait for the profile {profile}. Nothing fails over until it runs.\n{remedy}."
    )
    return Exit.OK


def _choose_cluster(named: str, known: list[str]) -> str:
    if not known or (named and named not in known):
        text = "no hamgrd has recorded its profile: upgrade hamgr with its present profile first, and let it start"
        raise CommandError(text, Exit.NO_OBJECT)
    if not named and len(known) > 1:
        raise CommandError(f"there are several clusters: choose one with --cluster: {', '.join(known)}", Exit.USAGE)
    return named or known[0]


def _retire(where: Target, profile: str, *, yes: bool) -> str:
    with closing(open_store(where)) as store:
        if not store.read(MEMBERS).entries:
            raise CommandError("no running hamgrd was reached, and one has to hand the records over", Exit.UNAVAILABLE)
        if profile == LIGHT:
            _check_light(store)
        confirm(f"Stop hamgr until the chart is upgraded to profile={profile}?", yes)
        return retire(store, profile)


def _check_light(store: Store) -> None:
    on_hosts = sorted(
        {key.rpartition("/")[2] for key in (*store.read(PROMISES).entries, *store.read(DECLARED).entries)}
    )
    problems = [f"node {node} fences itself or has an executor, which needs etcd" for node in on_hosts]
    if (revision := current(store)) is not None:
        file = parse_cluster_file(revision.text, "the applied cluster file")
        problems += find_unsupported(file)
        for warning in warn_about_sets(file).values():
            click.echo(warning, err=True)
    if problems:
        raise CommandError(f"nothing was changed: {'; '.join(problems)}", Exit.CONFIG)


def _await_hand_over(kube: Kube, namespace: str, cluster: str, switch: str) -> None:
    deadline = time.monotonic() + _HAND_OVER_S
    while read_choice(fetch_secret(kube, namespace), cluster).switch != switch:
        if time.monotonic() > deadline:
            text = f"the store is closed, but no hamgrd has handed its records over within {_HAND_OVER_S:g} s"
            raise CommandError(f"{text}: restart one, and run this command again", Exit.TIMEOUT)
        time.sleep(_LOOK_S)
