"""Implements `veil rollout`, which replaces all instances of a workload, shows how far that is, and goes back."""

from typing import TYPE_CHECKING, Any

import click

from veil.cli.completion_words import objects
from veil.client.command_line.connection import NodeConnection, names_of, namespace_option, parse_duration
from veil.client.command_line.examples import examples
from veil.client.command_line.groups import CommandGroup
from veil.model.manifest.values.conditions import find_condition

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj, Resource


@click.group(cls=CommandGroup)
def rollout() -> None:
    """Follow, pause and undo the rollout of a workload's template. `veil apply` of a changed template starts one."""


@rollout.command(short_help="replace all Pods of a workload")
@click.argument("words", nargs=-1, required=True, metavar="[KIND/]NAME...", shell_complete=objects)
@namespace_option
@click.pass_obj
def restart(connection: NodeConnection, words: tuple[str, ...], namespace: str) -> None:
    """Replace every Pod with a newly placed one, following the workload's strategy.

    The command changes an annotation of the template, which starts an ordinary rollout. The kubeconfig must name a home node of
    the namespace, because that node encrypts the resource requests again.
    """
    from veil.client.kinds import WORKLOADS
    from veil.client.rollouts import restart_change

    where = connection.namespace(namespace)
    change = restart_change()
    with connection.client() as client:
        for resource, name in _workloads(words):
            client.patch(WORKLOADS, name, change, where)
            click.echo(f"{resource.singular}/{name} restarted")


@rollout.command(
    short_help="wait until a rollout is complete",
    epilog=examples(
        {
            "wait up to five minutes": "veil rollout status hello --timeout 5m",
            "print the progress and return at once": "veil rollout status hello --no-watch",
        }
    ),
)
@click.argument("words", nargs=-1, required=True, metavar="[KIND/]NAME...", shell_complete=objects)
@click.option("-w", "--watch/--no-watch", default=True, show_default=True, help="wait until it is rolled out")
@click.option("--timeout", default="10m", show_default=True, help="how long to wait, e.g. 30s, 5m")
@namespace_option
@click.pass_obj
def status(connection: NodeConnection, words: tuple[str, ...], watch: bool, timeout: str, namespace: str) -> None:
    """Show the progress of a rollout, and wait until it is complete."""
    where = connection.namespace(namespace)
    timeout_s = parse_duration(timeout)
    with connection.client() as client:
        for _, name in _workloads(words):
            _follow(client, name, where, timeout_s if watch else 0.0)


@rollout.command(short_help="pause a rollout")
@click.argument("words", nargs=-1, required=True, metavar="[KIND/]NAME...", shell_complete=objects)
@namespace_option
@click.pass_obj
def pause(connection: NodeConnection, words: tuple[str, ...], namespace: str) -> None:
    """Pause a rollout. Pods keep their template until `veil rollout resume`, even if you apply a new one."""
    _set_paused(connection, words, namespace, True)


@rollout.command(short_help="continue a paused rollout")
@click.argument("words", nargs=-1, required=True, metavar="[KIND/]NAME...", shell_complete=objects)
@namespace_option
@click.pass_obj
def resume(connection: NodeConnection, words: tuple[str, ...], namespace: str) -> None:
    """Continue a paused rollout with the newest template."""
    _set_paused(connection, words, namespace, False)


@rollout.command(short_help="list a workload's revisions")
@click.argument("words", nargs=-1, required=True, metavar="[KIND/]NAME", shell_complete=objects)
@namespace_option
@click.pass_obj
def history(connection: NodeConnection, words: tuple[str, ...], namespace: str) -> None:
    """List a workload's revisions, the newest last. A home node of its namespace keeps ten."""
    with connection.client() as client:
        for _, name in _workloads(words):
            click.echo(f"{'REVISION':<10}IMAGES")
            for revision, workload in _revisions(client, name, connection.namespace(namespace)).items():
                images = [container["image"] for container in workload["spec"]["template"]["containers"]]
                click.echo(f"{revision:<10}{', '.join(images)}")


@rollout.command(short_help="go back to an earlier revision")
@click.argument("words", nargs=-1, required=True, metavar="[KIND/]NAME", shell_complete=objects)
@click.option("--to-revision", type=int, default=0, help="the revision (default: the previous one)")
@namespace_option
@click.pass_obj
def undo(connection: NodeConnection, words: tuple[str, ...], to_revision: int, namespace: str) -> None:
    """Go back to the template and placement rules of an earlier revision. The number of replicas stays."""
    from veil.client.kinds import WORKLOADS
    from veil.client.rollouts import rolled_back

    where = connection.namespace(namespace)
    with connection.client() as client:
        for resource, name in _workloads(words):
            revisions = _revisions(client, name, where)
            revision, workload = rolled_back(client.get(WORKLOADS, name, where), revisions, to_revision)
            client.update(WORKLOADS, workload)
            click.echo(f"{resource.singular}/{name} rolled back to revision {revision}")


def _set_paused(connection: NodeConnection, words: tuple[str, ...], namespace: str, paused: bool) -> None:
    from veil.client.kinds import WORKLOADS

    where = connection.namespace(namespace)
    with connection.client() as client:
        for resource, name in _workloads(words):
            was_paused = bool(client.get(WORKLOADS, name, where)["spec"].get("paused"))
            if was_paused != paused:
                client.patch(WORKLOADS, name, {"spec": {"paused": paused or None}}, where)
            click.echo(f"{resource.singular}/{name} {'is ' * (was_paused == paused)}{'paused' if paused else 'resumed'}")


def _revisions(client: BlockingClient, name: str, namespace: str) -> dict[int, Obj]:
    from veil.client.kinds import WORKLOADS
    from veil.client.rollouts import revision_kinds, revisions_in

    live = client.get(WORKLOADS, name, namespace)
    return revisions_in(live, {kind: client.list(kind, namespace)["items"] for kind in revision_kinds(live)})


def _workloads(words: tuple[str, ...]) -> list[tuple[Resource, str]]:
    """Returns each workload's name, and the kind by which the user names it."""
    from veil.errors import ConfigInvalid

    targets = names_of(words)
    if any(resource.kind not in ("Workload", "Deployment", "StatefulSet", "DaemonSet") or not name for resource, name in targets):
        raise ConfigInvalid(
            f"{' '.join(words)} names no workload with rollouts", hint="for example `veil rollout status deployment/hello`"
        )
    return targets


def _follow(client: BlockingClient, name: str, where: str, timeout_s: float) -> None:
    """Prints each new state until the rollout is complete. Raises Conflict if it has failed, and DeadlineExceeded."""
    from veil.client.kinds import WORKLOADS
    from veil.errors import DeadlineExceeded

    live = client.get(WORKLOADS, name, where)
    last_state = ""
    try:
        last_state, is_complete = _say(live, last_state)
        if is_complete or not timeout_s:
            return
        since = live["metadata"]["resourceVersion"]
        for change in client.watch(WORKLOADS, where, since=since, fields=f"metadata.name={name}", timeout_s=timeout_s):
            last_state, is_complete = _say(change.object, last_state) if change.type != "DELETED" else _raise_deleted(name)
            if is_complete:
                return
    except DeadlineExceeded as error:
        raise DeadlineExceeded(
            f"{name} is not rolled out after {timeout_s:g} s: {last_state}",
            hint=f"`veil why {name}` says what it waits for",
        ) from error


def _raise_deleted(name: str) -> tuple[str, bool]:
    from veil.errors import NotFound

    raise NotFound(f"{name} was deleted meanwhile", hint="apply it again")


def _say(workload: dict[str, Any], last_state: str) -> tuple[str, bool]:
    """Prints the state if it is new, and returns it and whether the rollout is complete.

    Raises Conflict if the rollout has failed.
    """
    from veil.errors import Conflict

    name = workload["metadata"]["name"]
    generation = workload["metadata"].get("generation", 0)
    progress = find_condition(workload, "Progressing")
    if progress.get("observedGeneration", 0) < generation:
        progress = {"message": f"generation {generation} has not been processed yet"}
    if progress.get("status") == "False":
        raise Conflict(f"{name} cannot be rolled out: {progress.get('message', '')}", hint=f"`veil why {name}` says what to do")
    is_complete = progress.get("reason") == "Complete"
    text = f"{name}: {progress.get('message', '')}"
    if text != last_state:
        click.echo(text)
    return text, is_complete
