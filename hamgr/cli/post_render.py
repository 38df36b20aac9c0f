"""`hamgr post-render`: a post-renderer for Helm, with which an upgrade keeps a pair or an adopted workload."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import click
import yaml

from hamgr.api.exits import Exit
from hamgr.cli.connection import target
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import connect_to_kubernetes
from hamgr.files import MAX_DOCUMENT_BYTES, read_stream
from hamgr.kube.connection import KubeConfig
from hamgr.resources.adoption.rendered import patch_manifests


def _is_helm_3() -> bool:
    try:
        done = subprocess.run(["helm", "version", "--short"], capture_output=True, timeout=10, check=False)
    except OSError, subprocess.TimeoutExpired:
        return False
    return done.stdout.lstrip(b"v").startswith(b"3.")


def _write_plugin(directory: Path) -> None:
    command = {"command": sys.executable, "args": ["-P", "-m", "hamgr.cli.main", "post-render"]}
    plugin = {"apiVersion": "v1", "type": "postrenderer/v1", "name": "hamgr", "version": "1.0.0"}
    plugin_text = yaml.safe_dump(plugin | {"runtime": "subprocess", "runtimeConfig": {"platformCommand": [command]}})
    try:
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "plugin.yaml").write_text(plugin_text)
    except OSError as error:
        raise CommandError(f"cannot write the plugin to {directory}: {error.strerror}") from None


@click.command()
@click.argument("workload", required=False, metavar="[NAMESPACE/KIND/NAME]")
@click.option("--kube-context", default="", help="The kubeconfig's context. Helm does not pass on its own.")
@click.option(
    "--write-plugin", type=click.Path(readable=False, path_type=Path), help="Write a Helm 4 plugin to this directory."
)
@click.pass_context
def post_render(ctx: click.Context, /, *, workload: str, kube_context: str, write_plugin: Path | None) -> int:
    """Copy manifests from stdin to stdout, with what hamgr has changed in a live workload and its Services."""
    if write_plugin is not None:
        _write_plugin(write_plugin)
        if _is_helm_3():  # the exit code stops the printed `helm plugin install`
            raise CommandError(
                "the plugin is written, but the helm on your PATH is Helm 3, and installing it there would break "
                "Helm's other plugins. Helm 3 needs only these options: --post-renderer hamgr --post-renderer-args "
                "post-render --post-renderer-args NAMESPACE/KIND/NAME"
            )
        return Exit.OK
    if (workload or "").count("/") != 2:
        ctx.fail("name the workload with its namespace, such as shop/deployment/mariadb")
    where, (namespace, _, reference) = target(ctx), workload.partition("/")
    if kube_context:
        where = replace(where, kubernetes=replace(where.kubernetes or KubeConfig(), context=kube_context))
    manifests = _read_manifests()
    with connect_to_kubernetes(where) as kube:
        click.echo(patch_manifests(manifests, kube, reference, namespace), nl=False)
    return Exit.OK


def _read_manifests() -> str:
    try:
        return read_stream(sys.stdin.buffer, "standard input", MAX_DOCUMENT_BYTES).decode("utf-8-sig")
    except OSError as error:
        raise CommandError(f"standard input cannot be read: {error.strerror}", Exit.NO_INPUT) from None
    except UnicodeDecodeError:
        raise CommandError("the manifests on standard input are not UTF-8 text", Exit.CONFIG) from None
