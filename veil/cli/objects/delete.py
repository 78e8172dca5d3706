"""Implements `veil delete`, by manifest or by name; it waits until the objects, and the instances of workloads, are gone."""

import time
from typing import TYPE_CHECKING

import click

from veil.cli.completion_words import objects
from veil.cli.connection import NodeConnection, names_of, namespace_option, parse_duration, refuse_beside_names, selector_option
from veil.cli.examples import examples
from veil.cli.objects.batches import BatchAction, independent_groups, run_batch
from veil.cli.objects.manifests import given_objects, in_namespace, manifest_options, with_effect
from veil.cli.output import print_warning, progress

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Resource

    Doomed = tuple[Resource, str, str, str]
    """Holds what is to be deleted: kind, namespace, name, and the kind that a manifest has it as."""

POLL_S = 0.5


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
    from veil.kube_rules.selectors import selector as matching

    def delete_one(client: "BlockingClient", one: "Doomed") -> "tuple[Doomed, str | None]":
        """Deletes the object, and returns it with its uid if it was there."""
        resource, place, name, written_as = one
        try:
            answer = client.delete(resource, name, place, written_as=written_as)
            return one, str((answer.get("details") or answer["metadata"]).get("uid", ""))
        except NotSeenYet as error:
            print_warning(error.message)
            return one, str((client.find(resource, name, place) or {"metadata": {}})["metadata"].get("uid", ""))
        except NotFound:
            if not ignore_not_found:
                raise
            return one, None

    def tell(result: "tuple[Doomed, str | None]") -> None:
        one, uid = result
        if uid is not None:
            gone.append((one, uid))
            click.echo(f"{_kind_of(one)}/{one[2]} deleted")

    if bool(words) == bool(files or kustomize):
        raise ConfigInvalid("name manifests (-f, -k), or a kind and names", hint="`veil delete -f FILE`, `veil delete wl NAME`")
    gone: list[tuple[Doomed, str]] = []
    deadline = time.monotonic() + parse_duration(timeout)
    where = connection.namespace(namespace)
    with connection.client() as client:
        if files or kustomize:
            doomed, is_selected = [], matching(labels=selector)
            described = with_effect(
                given_objects(files, kustomize, connection, namespace, recursive=recursive, rules=False), connection, namespace
            )
            for given in reversed(described):
                metadata = in_namespace(given.obj, connection, namespace)["metadata"]
                if is_selected(given.obj):
                    doomed.append((of_object(given.obj), metadata.get("namespace", ""), metadata["name"], given.written_as))
        else:
            doomed = _named(client, words, where, selector, everything)
        if not doomed:
            click.echo("nothing was found to delete", err=True)
        groups = independent_groups(doomed, lambda one: (one[0].kind, one[1], one[2]))
        again = "repeat the command with --ignore-not-found"
        run_batch(
            connection, groups, delete_one, tell, BatchAction("deleting", "deleted", lambda one: f"{one[0].kind} {one[2]}", again)
        )
        if wait:
            for one, uid in gone:
                with progress(f"waiting until {one[0].kind} {one[2]} is gone"):
                    _await_gone(client, one, uid, deadline)


def _kind_of(doomed: "Doomed") -> str:
    resource, _, _, written_as = doomed
    if not written_as:
        return resource.singular
    from veil.manifest.kubernetes.shared_names import printed_kind

    return printed_kind(written_as)


def _named(client: "BlockingClient", words: tuple[str, ...], where: str, selector: str, everything: bool) -> "list[Doomed]":
    from veil.errors import ConfigInvalid

    found, wanted = [], names_of(words, kind_needed=True)
    refuse_beside_names(wanted, {"-l": selector, "--all": everything})
    for resource, name in wanted:
        if name:
            found.append((resource, where, name, ""))
        elif selector or everything:
            items = client.list(resource, where, labels=selector)["items"]
            found += [(resource, item["metadata"].get("namespace", ""), item["metadata"]["name"], "") for item in items]
        else:
            raise ConfigInvalid(f"which {resource.plural}?", hint="name them, select them with -l, or say --all")
    return found


def _await_gone(client: "BlockingClient", one: "Doomed", uid: str, deadline: float) -> None:
    """Another one of its name is not waited for: of a deleted pod there always is one."""
    from veil.client.kinds import CLAIMS, GITSOURCES, INSTANCES, WORKLOADS
    from veil.errors import DeadlineExceeded

    resource, where, name, _ = one
    while True:
        live = client.find(resource, name, where)
        left = [name] if live and live["metadata"].get("uid", uid) == uid else []
        if resource == WORKLOADS and not left:
            items = client.list(INSTANCES, where, labels=f"veil.dev/workload={name}")["items"]
            left = [item["metadata"]["name"] for item in items]
        if not left:
            return
        if time.monotonic() > deadline:
            is_explained = resource.kind in (GITSOURCES.kind, CLAIMS.kind)
            look = f"`veil why {resource.kind.lower()}/{name}`" if is_explained else f"`veil get {resource.plural}`"
            raise DeadlineExceeded(
                f"still there: {', '.join(left)}",
                hint=f"the deletion continues: check with {look}, or wait longer with --timeout",
            )
        time.sleep(POLL_S)
