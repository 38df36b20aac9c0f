"""`hamgr install`: installs or upgrades the chart from a values file, which it writes the first time."""

import os
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import click
import yaml

from hamgr import __version__
from hamgr.api.exits import Exit
from hamgr.cli.absence import find_pod_problems, open_preview
from hamgr.cli.connection import Target, find_own_namespace, target
from hamgr.cli.exits import CommandError
from hamgr.cli.helm import Release, parse_manifests, require_helm
from hamgr.cli.helm_values import render_values
from hamgr.cli.kubectl_words import given_namespace
from hamgr.cli.kubernetes import open_as_user, translate_errors
from hamgr.cli.leader_client import confirm
from hamgr.cli.param_types import Span
from hamgr.cli.render.grants import list_grant_changes, list_grants
from hamgr.cli.screen import fitted
from hamgr.cli.values_file import (
    list_differences,
    parse_values,
    read_image,
    require_own_values,
    set_image,
    set_webhook,
    split_image,
)
from hamgr.cluster.profile_choice import ETCD
from hamgr.doctor.values import suggest_values
from hamgr.files import read_text_file
from hamgr.kube.connection import KubeConfig, pin_context
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.install import DEFAULT_RELEASE, Install, InstalledRelease, find_install, is_image_check, read_release
from hamgr.kube.objects import JOB, Obj, name_of, namespace_of

_HEADER = "# hamgr's Helm values. After a change, apply them with `kubectl hamgr install`.\n"
_WEBHOOK = re.compile(r"[a-zA-Z][\w+.-]*://\S+|secret/\S+")
_UNCHANGED = "The upgrade has stopped at the check of the new image, so hamgr's pods and settings are unchanged."
_UNFINISHED = (
    "Warning: the upgrade is unfinished, and may have stopped some of hamgr's pods. Your databases keep running, but "
    "may not fail over until this command succeeds."
)


def _parse_image(_ctx: click.Context, _option: click.Parameter, reference: str | None) -> dict[str, str]:
    try:
        return {} if reference is None else split_image(reference)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def _check_webhook(_ctx: click.Context, _option: click.Parameter, url: str | None) -> str | None:
    if url is not None and not (_WEBHOOK.fullmatch(url) and url.isprintable()):
        raise click.BadParameter("write a URL such as https://HOST/PATH, or secret/NAME for a Secret that holds it")
    return url


@click.command()
@click.option("--image", metavar="REGISTRY/hamgr:TAG", callback=_parse_image, help="The image that you have built.")
@click.option("--webhook", metavar="URL", callback=_check_webhook, help="Send alerts to this webhook, as of a chat.")
@click.option(
    "-f",
    "--values",
    "path",
    type=click.Path(path_type=Path, readable=False),
    default="values.yaml",
    show_default=True,
    help="The values file. It is created if it is missing.",
)
@click.option("--timeout", type=Span(), default="2min", show_default=True, help="How long Helm waits for the pods.")
@click.option("--dry-run", is_flag=True, help="Only show the rights and the changes. Write no file.")
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@click.pass_context
def install(
    ctx: click.Context,
    /,
    *,
    image: dict[str, str],
    webhook: str | None,
    path: Path,
    timeout: float,
    dry_run: bool,
    yes: bool,
) -> int:
    """Install or upgrade hamgr with Helm. It shows the rights that it grants, and asks first.

    Without a values file, it writes one with the doctor's values, or with those of the installed release. --image and
    --webhook are written into that file too. To change a value, edit the file and repeat the command.
    """
    require_helm()
    where = target(ctx)
    on_disk = _read_if_present(path)
    with translate_errors():
        where = replace(where, kubernetes=pin_context(where.kubernetes or KubeConfig()))
    with open_as_user(where) as kube:
        place, old_release = _find_release(kube, where)
        old_values = None if old_release is None else old_release.given
        text = _suggest_file(kube, where, old_values) if on_disk is None else on_disk
        config, server = kube.config, kube.server
    is_upgrade = old_values is not None
    if on_disk is not None and parse_values(on_disk, path) != old_values:
        require_own_values(parse_values(on_disk, path), path, old_values)
    if image:
        text = set_image(text, image, path)
    if webhook:
        text = set_webhook(text, webhook, path)
    values = parse_values(text, path)
    if not read_image(values).get("repository"):
        raise click.UsageError(f"--image is needed, because {path} names no image", ctx)
    if on_disk is None and not dry_run:
        _write(path, text)
        on_disk = text
        source = "installed release" if is_upgrade else "doctor"
        click.echo(f"Wrote {path} with the {source}'s values.")

    release = Release(config, place, text)
    rendered = release.render()
    if old_release is None:
        click.echo(fitted(*list_grants(rendered.objects, place.namespace)))
    else:
        changes = list_grant_changes(parse_manifests(old_release.manifests), rendered.objects, place.namespace)
        click.echo(fitted(*changes) or "The rights stay as they are.")
        _show_differences(old_release.given, values)
    for warning in rendered.warnings:
        click.echo(fitted(warning), err=True)
    if dry_run:
        return Exit.OK
    deed = "Upgrade to" if is_upgrade else "Install"
    confirm(f"{deed} hamgr {__version__} in namespace {place.namespace} of {server}?", yes)

    # The question may have waited for long, so check that what was shown still holds.
    if _read_if_present(path) != on_disk:
        raise CommandError(f"{path} has changed since it was shown: repeat the command")
    with open_as_user(where) as kube:  # a new kubeconfig may have a context of the same name
        if kube.server != server:
            raise CommandError(f"context {config.context} now leads to {kube.server}: repeat the command")
        if _find_release(kube, where) != (place, old_release):
            raise CommandError("the installed release has changed since it was shown: repeat the command")
    if text != on_disk:
        _write(path, text)
    _run_helm(release, where, rendered.objects, path, timeout, is_upgrade=is_upgrade)
    return Exit.OK


def _has_stopped_at_check(where: Target, rendered: Iterable[Obj]) -> bool:
    """Helm deletes the Job that checks the image once that has passed, before it changes any other object."""
    with suppress(CommandError), open_as_user(where) as kube:
        checks = filter(is_image_check, rendered)
        return any(kube.get(JOB.path(name_of(job), namespace_of(job))) for job in checks)
    return False


def _find_release(kube: Kube, where: Target) -> tuple[Install, InstalledRelease | None]:
    """Return where to install, and the release that is there."""
    namespace, found = find_own_namespace(where), find_install(kube)
    if given_namespace() not in ("", namespace):
        raise CommandError("-n names a workload's namespace: choose hamgr's own with --hamgr-namespace", Exit.USAGE)
    if found is None:
        return Install(namespace, DEFAULT_RELEASE), None
    if not found.release:
        raise CommandError(
            f"hamgr is installed in namespace {found.namespace}, but not by Helm: upgrade it in the way that it was "
            "installed, as with Argo CD or its manifests"
        )
    if found.namespace != namespace:
        raise CommandError(f"hamgr is already installed in namespace {found.namespace}, and a cluster takes only one")
    with suppress(NotFound):  # its namespace was deleted
        return found, read_release(kube, found)
    return found, None


def _suggest_file(kube: Kube, where: Target, installed: Obj | None) -> str:
    """Return the text of a new values file: the installed release's values, or else those that the doctor suggests.

    An upgrade with the doctor's values would remove the release's alerts and all its other settings.
    """
    if installed is not None:
        return _HEADER + yaml.safe_dump({"profile": ETCD} | installed, sort_keys=False, allow_unicode=True)
    preview = open_preview(kube, where)
    candidates = preview.diagnose(with_dry_runs=False).candidates
    if preview.blindness:
        raise CommandError(f"cannot suggest Helm values: {preview.blindness}", Exit.NO_PERMISSION)
    return f"{_HEADER}{render_values(suggest_values(kube, candidates))}\n"


def _show_differences(installed: Obj, values: Obj) -> None:
    lines = [f"  {line}" for line in list_differences(installed, values)]
    title = "These values differ from the installed release:" if lines else "The values are those already installed."
    click.echo(fitted("\n".join((title, *lines))))


def _read_if_present(path: Path) -> str | None:
    try:
        return read_text_file(path)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise CommandError(f"{path} cannot be read: {error.strerror}", Exit.NO_INPUT) from None


def _write(path: Path, text: str) -> None:
    """A new file is private, because webhooks' addresses go into it."""
    try:
        with open(path, "w", encoding="utf-8", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
            file.write(text)
    except OSError as error:
        raise CommandError(f"cannot write {path}: {error.strerror}", Exit.NO_INPUT) from None


def _run_helm(
    release: Release, where: Target, objects: Sequence[Obj], path: Path, timeout_s: float, *, is_upgrade: bool
) -> None:
    """Raises CommandError if Helm fails. After a failed or interrupted upgrade, say what has become of the release."""
    has_succeeded = False
    try:
        has_succeeded = release.apply(timeout_s)
    finally:
        if is_upgrade and not has_succeeded:
            click.echo(fitted(_UNCHANGED if _has_stopped_at_check(where, objects) else _UNFINISHED), err=True)
    if not has_succeeded:
        causes = "".join(f"{each.text}.\n" for each in find_pod_problems(where))
        raise CommandError(f"Helm has failed.\n{causes}Correct {path} or --image, and repeat the command")
