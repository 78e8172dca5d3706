"""Implements `veil delete`, by manifest or by name; it waits until the objects, and the instances of workloads, are gone."""

import time
from typing import TYPE_CHECKING

import click

from veil.cli.completion_words import objects
from veil.cli.objects.batches import BatchAction, independent_groups, run_batch
from veil.cli.objects.manifests import given_objects, in_namespace, manifest_options, with_effect
from veil.client.command_line.connection import (
    NodeConnection,
    names_of,
    namespace_option,
    parse_duration,
    refuse_beside_names,
    selector_option,
)
from veil.client.command_line.examples import examples
from veil.client.command_line.output import print_warning, progress

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Resource

    Doomed = tuple[Resource, str, str, str]
    """Names an object to delete: its resource, namespace and name, and the kind as its manifest writes it."""

POLL_FIRST_S = 0.02
POLL_LAST_S = 0.5
POLL_GROWTH = 1.2
"""The command looks ever less often whether an object is gone, and so ends at most a fifth later than that."""


# Many arguments: click passes one for each option.
@click.command(
    epilog=examples(
        {
            "delete a workload and wait until its instances are gone": "veil delete workload/hello",
            "delete everything that a manifest describes": "veil delete -f hello.yaml",
        }
    )
)
@click.argument("words", nargs=-1, metavar="[KIND NAME]...", shell_complete=objects)
@manifest_options
@click.option("--all", "everything", is_flag=True, help="delete all objects of the kind in the namespace")
@click.option("--wait/--no-wait", default=True, show_default=True, help="wait until they are gone")
@click.option("--timeout", default="2m", show_default=True, help="how long to wait, e.g. 30s, 5m")
@click.option("--ignore-not-found", is_flag=True, help="succeed if an object does not exist")
@namespace_option
@selector_option
@click.pass_obj
def delete(
    connection: NodeConnection,
    words: tuple[str, ...],
    files: tuple[str, ...],
    recursive: bool,
    kustomize: str | None,
    everything: bool,
    wait: bool,
    timeout: str,
    ignore_not_found: bool,
    namespace: str,
    selector: str,
) -> None:
    """Delete objects by name, by label or by manifest."""
    from veil.client.kinds import of_object
    from veil.errors import ConfigInvalid, NotFound, NotSeenYet
    from veil.model.kube_rules.selectors import selector as matching

    def delete_one(client: BlockingClient, target: Doomed) -> tuple[Doomed, str | None]:
        """Deletes the object, and returns it with its uid if it was there."""
        resource, object_namespace, name, written_as = target
        try:
            answer = client.delete(resource, name, object_namespace, written_as=written_as)
            return target, str((answer.get("details") or answer["metadata"]).get("uid", ""))
        except NotSeenYet as error:
            print_warning(error.message)
            return target, str((client.find(resource, name, object_namespace) or {"metadata": {}})["metadata"].get("uid", ""))
        except NotFound:
            if not ignore_not_found:
                raise
            return target, None

    def print_deleted(result: tuple[Doomed, str | None]) -> None:
        target, uid = result
        if uid is not None:
            deleted.append((target, uid))
            click.echo(f"{_kind_of(target)}/{target[2]} deleted")

    if bool(words) == bool(files or kustomize):
        raise ConfigInvalid("name manifests (-f, -k), or a kind and names", hint="`veil delete -f FILE`, `veil delete wl NAME`")
    deleted: list[tuple[Doomed, str]] = []
    deadline = time.monotonic() + parse_duration(timeout)
    where = connection.namespace(namespace)
    with connection.client() as client:
        if files or kustomize:
            is_selected = matching(labels=selector)
            targets = []
            manifests = with_effect(
                given_objects(files, kustomize, connection, namespace, recursive=recursive, rules=False), connection, namespace
            )
            for manifest in reversed(manifests):
                metadata = in_namespace(manifest.obj, connection, namespace)["metadata"]
                if is_selected(manifest.obj):
                    targets.append(
                        (of_object(manifest.obj), metadata.get("namespace", ""), metadata["name"], manifest.written_as)
                    )
        else:
            targets = _find_targets(client, words, where, selector, everything)
        if not targets:
            click.echo("nothing was found to delete", err=True)
        groups = independent_groups(targets, lambda target: (target[0].kind, target[1], target[2]))
        retry_hint = "repeat the command with --ignore-not-found"
        run_batch(
            connection,
            groups,
            delete_one,
            print_deleted,
            BatchAction("deleting", "deleted", lambda target: f"{target[0].kind} {target[2]}", retry_hint),
        )
        if wait:
            for target, uid in deleted:
                with progress(f"waiting until {target[0].kind} {target[2]} is gone"):
                    _await_gone(client, target, uid, deadline)


def _kind_of(target: Doomed) -> str:
    resource, _, _, written_as = target
    if not written_as:
        return resource.singular
    from veil.model.manifest.kubernetes.shared_names import printed_kind

    return printed_kind(written_as)


def _find_targets(client: BlockingClient, words: tuple[str, ...], where: str, selector: str, everything: bool) -> list[Doomed]:
    from veil.errors import ConfigInvalid

    targets = []
    requested = names_of(words, kind_needed=True)
    refuse_beside_names(requested, {"-l": selector, "--all": everything})
    for resource, name in requested:
        if name:
            targets.append((resource, where, name, ""))
        elif selector or everything:
            items = client.list(resource, where, labels=selector)["items"]
            targets += [(resource, item["metadata"].get("namespace", ""), item["metadata"]["name"], "") for item in items]
        else:
            raise ConfigInvalid(f"which {resource.plural}?", hint="name them, select them with -l, or say --all")
    return targets


def _await_gone(client: BlockingClient, target: Doomed, uid: str, deadline: float) -> None:
    """Waits until the object with ``uid`` is gone, and a workload's instances too.

    It ignores a new object with the same name: a deleted pod always gets one.
    """
    from veil.client.kinds import CLAIMS, GITSOURCES, INSTANCES, WORKLOADS
    from veil.errors import DeadlineExceeded

    resource, namespace, name, _ = target
    pause_s = POLL_FIRST_S
    while True:
        live = client.find(resource, name, namespace)
        remaining = [name] if live and live["metadata"].get("uid", uid) == uid else []
        if resource == WORKLOADS and not remaining:
            items = client.list(INSTANCES, namespace, labels=f"veil.dev/workload={name}")["items"]
            remaining = [item["metadata"]["name"] for item in items]
        if not remaining:
            return
        if time.monotonic() > deadline:
            is_explained = resource.kind in (GITSOURCES.kind, CLAIMS.kind)
            command = f"`veil why {resource.kind.lower()}/{name}`" if is_explained else f"`veil get {resource.plural}`"
            raise DeadlineExceeded(
                f"still there: {', '.join(remaining)}",
                hint=f"the deletion continues: check with {command}, or wait longer with --timeout",
            )
        time.sleep(pause_s)
        pause_s = min(pause_s * POLL_GROWTH, POLL_LAST_S)
