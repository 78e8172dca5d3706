"""Implements `veil gitops`, which shows, syncs, suspends and resumes the GitSources of a namespace."""

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import click

from veil.base import presence
from veil.base.types import LABEL_GITSOURCE
from veil.client.command_line.comparing import DIFFERENT, Comparing, show
from veil.client.command_line.connection import NodeConnection, namespace_option, parse_duration
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import columns, dump, progress, without_notes
from veil.model.manifest.values.conditions import find_condition

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient

NEED_CONFIRMATION = ("PruneNeedsConfirmation", "RewriteNeedsConfirmation")
"""With these reasons, a commit waits until `reconcile --prune` confirms it."""

_SHORT_COMMIT_CHARS = 7


@click.group(cls=CommandGroup)
def gitops() -> None:
    """Follow Git repositories: show, sync, suspend and resume GitSources."""


@gitops.command(short_help="install kustomize, helm and sops")
def install() -> None:
    """Install the pinned kustomize, helm and sops beside Veil: 160 MB from conda-forge, by micromamba.

    Run it on each home node, also after an update of Veil. Veil prefers these to those in the PATH, and needs no restart.
    """
    from veil.features.gitops.render.install import PINNED, install_pinned, pinned_path

    for name, pinned in PINNED.items():
        if not presence.exists(pinned_path(name)):
            with progress(f"fetching {name} {pinned.version}"):
                install_pinned(name)
        click.echo(f"{name} {pinned.version} is installed: {pinned_path(name)}")


@gitops.command(short_help="show the state of GitSources")
@click.argument("names", nargs=-1, metavar="[NAME]...")
@click.option("-o", "--output", type=click.Choice(["json", "yaml"]), help="print the whole objects in this format")
@namespace_option
@click.pass_obj
def get(connection: NodeConnection, names: tuple[str, ...], output: str | None, namespace: str) -> None:
    """Show which commit each GitSource has applied, when it was last in sync, and what blocks it."""
    from veil.client.kinds import GITSOURCES

    where = connection.namespace(namespace)
    with connection.client() as client:
        all_sources = client.list(GITSOURCES, where)["items"]
        sources = [client.get(GITSOURCES, name, where) for name in names] if names else all_sources
    if output is not None:
        click.echo(dump({"items": [without_notes(source) for source in sources]}, output))
    elif not sources:
        click.echo(f"no gitsources in namespace {where}", err=True)
    else:
        header = ["NAME", "REF", "READY", "REASON", "ATTEMPTED", "APPLIED", "OBJECTS", "LAST SYNC", "MESSAGE"]
        click.echo("\n".join(columns(header, [_row(source) for source in sources])))


@gitops.command(cls=Comparing, short_help="show what the newest commit would change")
@click.argument("name")
@click.option("-o", "--output", type=click.Choice(["json"]), help="print the commit, and each object before and after")
@namespace_option
@click.pass_obj
def diff(connection: NodeConnection, name: str, output: str | None, namespace: str) -> None:
    """Show what the newest commit would change. This also works while the source is suspended.

    The exit code is 0 without a difference, 1 with one, and 2 or more after an error.
    """
    from veil.client import requests
    from veil.client.command_line.differences import difference
    from veil.client.command_line.hints import in_namespace
    from veil.client.kinds import GITSOURCES

    with connection.client() as client, progress(f"reading the repository of {name}"):
        preview = client.send(requests.get(GITSOURCES, name, connection.namespace(namespace), subresource="preview"))
    if output is not None:
        click.echo(dump(preview, output))
    else:
        for item in preview["items"]:
            object_name = "/".join(part for part in (item["namespace"], item["kind"].lower(), item["name"]) if part)
            show(difference(item["before"], item["after"], object_name))
        if preview["needsConfirmation"]:
            click.echo(
                in_namespace(f"removing this needs confirmation: `veil gitops reconcile {name} --prune`", namespace), err=True
            )
    if preview["items"]:
        raise click.exceptions.Exit(DIFFERENT)


@gitops.command(short_help="sync now")
@click.argument("name")
@click.option("--prune", is_flag=True, help="confirm the waiting commit, e.g. one that removes all objects")
@click.option("--wait/--no-wait", default=True, show_default=True, help="wait until it is done")
@click.option("--timeout", default="5m", show_default=True, help="how long to wait, e.g. 30s, 5m")
@namespace_option
@click.pass_obj
def reconcile(connection: NodeConnection, name: str, prune: bool, wait: bool, timeout: str, namespace: str) -> None:
    """Sync now instead of at the next interval. The exit code is 1 if the newest commit could not be applied."""
    from veil.client.kinds import GITSOURCES
    from veil.errors import Conflict

    where = connection.namespace(namespace)
    timeout_s = parse_duration(timeout)
    with connection.client() as client:
        source = client.get(GITSOURCES, name, where)
        if (source.get("spec") or {}).get("suspend"):
            raise Conflict(f"{name} is suspended: nothing is synced", hint=f"`veil gitops resume {name}`")
        request = {"at": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ"), "prune": _waiting_commit(source) if prune else None}
        source = client.patch(GITSOURCES, name, {"spec": {"request": request}}, where)
        if not wait:
            click.echo(f"{GITSOURCES.singular}/{name} will be synced")
            return
        with progress(f"syncing {name}"):
            synced_source = _wait_until_handled(client, source, str(request["at"]), where, timeout_s)
    ready = find_condition(synced_source, "Ready")
    if ready.get("status") != "True":
        raise Conflict(
            f"{name}: {ready.get('reason', '')}: {ready.get('message', '')}", hint=f"`veil why gitsource/{name}` says what to do"
        )
    click.echo(f"{name}: {ready.get('message') or ready.get('reason')}")


@gitops.command(short_help="stop following the repository")
@click.argument("name")
@namespace_option
@click.pass_obj
def suspend(connection: NodeConnection, name: str, namespace: str) -> None:
    """Stop fetching, applying and pruning until `veil gitops resume`. Workloads keep running."""
    _set_suspended(connection, name, namespace, suspended=True)


@gitops.command(short_help="follow the repository again")
@click.argument("name")
@namespace_option
@click.pass_obj
def resume(connection: NodeConnection, name: str, namespace: str) -> None:
    """Follow the repository again, beginning with its newest commit."""
    _set_suspended(connection, name, namespace, suspended=False)


def _set_suspended(connection: NodeConnection, name: str, namespace: str, *, suspended: bool) -> None:
    from veil.client.kinds import GITSOURCES

    where = connection.namespace(namespace)
    with connection.client() as client:
        source = client.patch(GITSOURCES, name, {"spec": {"suspend": suspended}}, where)
        click.echo(f"{GITSOURCES.singular}/{name} {'suspended' if suspended else 'resumed'}")
        if outer_source := _applying_source(client, source, where):
            click.echo(
                f"GitSource {outer_source} applies {name} from Git: if Git sets `suspend`, the next sync restores that value",
                err=True,
            )


def _applying_source(client: BlockingClient, source: dict[str, Any], namespace: str) -> str:
    """Returns the name of the GitSource that applies this one; empty when it was applied by hand."""
    from veil.client.kinds import GITSOURCES
    from veil.features.gitops.owner import owner_of

    if LABEL_GITSOURCE not in (source["metadata"].get("labels") or {}):
        return ""
    names = {other["metadata"]["uid"]: other["metadata"]["name"] for other in client.list(GITSOURCES, namespace)["items"]}
    return str(names.get(owner_of(source, names, (GITSOURCES.kind, namespace, source["metadata"]["name"])), ""))


def _waiting_commit(source: dict[str, Any]) -> str:
    """Returns the commit that waits for confirmation.

    Raises Conflict if none waits: the confirmation must not cover a later commit, which may remove something else.
    """
    from veil.errors import Conflict

    name = source["metadata"]["name"]
    ready = find_condition(source, "Ready")
    commit = (source.get("status") or {}).get("lastAttemptedCommit")
    if ready.get("reason") not in NEED_CONFIRMATION or not commit:
        raise Conflict(f"no commit of {name} waits for confirmation", hint=f"`veil gitops reconcile {name}` says what it finds")
    return str(commit)


def _wait_until_handled(
    client: BlockingClient, source: dict[str, Any], requested_at: str, namespace: str, timeout_s: float
) -> dict[str, Any]:
    """Returns the source once its status answers the request. Raises DeadlineExceeded, NotFound."""
    from veil.client.kinds import GITSOURCES
    from veil.errors import DeadlineExceeded, NotFound

    name = source["metadata"]["name"]
    since = source["metadata"]["resourceVersion"]
    changes = client.watch(GITSOURCES, namespace, since=since, fields=f"metadata.name={name}", timeout_s=timeout_s)
    try:
        while True:
            change = next(changes)
            if change.type == "DELETED":
                raise NotFound(f"GitSource {name} was deleted meanwhile")
            if (change.object.get("status") or {}).get("handledRequest") == requested_at:
                return change.object
    except DeadlineExceeded as error:
        raise DeadlineExceeded(
            f"{name} has not been synced after {timeout_s:g} s", hint=f"`veil why gitsource/{name}` shows its state"
        ) from error


def _row(source: dict[str, Any]) -> list[Any]:
    from veil.api.kubernetes.tables import age

    spec = source.get("spec") or {}
    status = source.get("status") or {}
    ready = find_condition(source, "Ready")
    last_sync = status.get("lastSyncTime")
    is_suspended = spec.get("suspend") and not source["metadata"].get("deletionTimestamp")
    return [
        source["metadata"]["name"],
        ", ".join(map(str, (spec.get("ref") or {}).values())),
        "Suspended" if is_suspended else ready.get("status", "Unknown"),
        ready.get("reason"),
        status.get("lastAttemptedCommit", "")[:_SHORT_COMMIT_CHARS],
        status.get("lastAppliedCommit", "")[:_SHORT_COMMIT_CHARS],
        len(status.get("inventory") or ()),
        f"{age(last_sync, datetime.now(UTC).timestamp())} ago" if last_sync else "never",
        ready.get("message"),
    ]
