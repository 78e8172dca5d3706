"""Implements `veil logs`, for one instance or all replicas of a workload, each line with the instance's name before it."""

import sys
import threading
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli import completion_words
from veil.cli.instance_names import instance_called
from veil.client.command_line.connection import NodeConnection, namespace_option, parse_duration, selector_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import print_error
from veil.errors import NotFound, VeilError
from veil.model.manifest.values.conditions import conditions_of

if TYPE_CHECKING:
    from veil.base.types import Obj
    from veil.client.blocking import BlockingClient


# Many arguments: click passes one for each option.
@click.command(
    epilog=examples(
        {
            "follow all replicas of a workload": "veil logs hello -f",
            "see the last lines before a Pod crashed": "veil logs hello-1-0 --previous --tail 20",
            "fetch what the sites of a study have released": "veil logs job/census --results out",
        }
    )
)
@click.argument("target", metavar="[POD|KIND/NAME]", required=False, shell_complete=completion_words.instances)
@click.option("-f", "--follow", is_flag=True, help="keep printing new lines")
@click.option("--tail", type=click.IntRange(min=0), help="print only this many lines from the end")
@click.option("--since", default="", help="only lines from the last 30s, 5m, …")
@click.option("--timestamps", is_flag=True, help="start each line with its time (UTC, to half a second)")
@click.option("-p", "--previous", is_flag=True, help="print the log from before the container's last restart")
@click.option("-c", "--container", default="", help="the container, if the Pod has several")
@click.option(
    "--prefix/--no-prefix",
    default=None,
    help="start each line with the Pod's name (default: for KIND/NAME or -l with several)",
)
@click.option(
    "--results",
    metavar="FOLDER",
    type=click.Path(file_okay=False, path_type=Path),
    help="write the files that a dataset's site has released into FOLDER/INSTANCE",
)
@selector_option
@namespace_option
@click.pass_obj
def logs(
    connection: NodeConnection,
    target: str | None,
    follow: bool,
    tail: int | None,
    since: str,
    timestamps: bool,
    previous: bool,
    container: str,
    prefix: bool | None,
    results: Path | None,
    selector: str,
    namespace: str,
) -> None:
    """Print the logs of a Pod, of all replicas of a workload, or of the Pods that -l selects.

    The command shows the last run's standard output, then its standard error. Just after a restart that is nothing: use
    --previous. --tail counts each stream. --timestamps and --since use the time of arrival, to half a second. The node keeps five
    files of 10 MiB for this run and five for --previous, until the Pod is removed. Of a flood it keeps the last 20 MiB each
    half second.

    The command waits up to two minutes for a Pod that is just starting, and says so on standard error.

    On a member that is a Kubernetes cluster, standard output and standard error are one stream, and a log ends with its pod, so
    a move loses it.
    """
    from veil.cli.instances.starting import after_start
    from veil.errors import ConfigInvalid

    if bool(target) == bool(selector):
        raise ConfigInvalid("name a Pod or a workload, or select some by -l", hint="`veil logs deployment/hello`")
    if results and (follow or tail is not None or since or timestamps or previous or container):
        raise ConfigInvalid("--results fetches whole files", hint="leave out the options that choose a part of a log")
    where = connection.namespace(namespace)
    since_s = max(1, round(parse_duration(since))) if since else None
    with connection.client() as client:
        find = partial(_instances, client, target, where) if target else partial(_selected, client, selector, where)
        instances = find() if results or previous else after_start(target or selector, find, container)
        if not (names := [instance["metadata"]["name"] for instance in instances]):
            raise _without_instance(str(target).rpartition("/")[2])
        if results:
            _fetch_all(client, names, where, results)
            return
    printer = _Printer(
        connection,
        where,
        awaits_each=follow and not previous and len(names) > 1,
        container=container,
        follow=follow,
        tail_lines=tail,
        since_s=since_s,
        timestamps=timestamps,
        previous=previous,
    )
    prefixed = prefix if prefix is not None else "/" in (target or "/") and len(names) > 1
    if len(names) == 1:
        printer.print(names[0], names[0] if prefixed else "")
        return
    if follow:
        threads = [threading.Thread(target=printer.guarded, args=(name, name if prefixed else ""), daemon=True) for name in names]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    else:
        for name in names:
            printer.guarded(name, name if prefixed else "")
    if len(printer.errors) == len(names):
        raise printer.errors[0]
    for error in printer.errors:
        print_error(error)


def _fetch_all(client: BlockingClient, names: list[str], where: str, folder: Path) -> None:
    """Fetches what each site has released. It fails if one instance lacks its results, so that no script takes a part for all."""
    from veil.cli.released_results import fetch_results

    errors = []
    for name in names:
        try:
            click.echo("\n".join(map(str, fetch_results(client, name, where, folder))))
        except VeilError as error:
            errors.append(error)
    for earlier in errors[:-1]:
        print_error(earlier)
    if errors:
        raise errors[-1]


def _instances(client: BlockingClient, target: str, where: str) -> list[Obj]:
    """Returns the instances that ``target`` means; none for a workload that is about to get some. Raises NotFound, Forbidden."""
    from veil.client.command_line.missing import ObjectMissing
    from veil.client.kinds import INSTANCES, PODS, WORKLOADS, find
    from veil.errors import ConfigInvalid, Forbidden
    from veil.model.rollout.instance import desired_of

    kind, slash, name = target.rpartition("/")
    resource = find(kind) if slash else INSTANCES
    if resource.is_workload:
        resource = WORKLOADS
    if resource not in (INSTANCES, WORKLOADS, PODS):
        raise ConfigInvalid(f"{resource.plural} have no logs", hint="`veil logs POD` or `veil logs deployment/NAME`")
    if resource != WORKLOADS and (instance := instance_called(client, name, where)):
        return [instance]
    if slash and resource == INSTANCES:  # a single Pod is a workload
        raise ObjectMissing(client, name, where, INSTANCES)
    instances: list[Obj] = client.list(INSTANCES, where, labels=f"veil.dev/workload={name}")["items"]
    if instances:
        return instances
    workload = client.find(WORKLOADS, name, where)
    if workload is None:
        raise ObjectMissing(client, name, where, INSTANCES, WORKLOADS)
    if any(condition["reason"] == "Withheld" for condition in conditions_of(workload)):
        raise Forbidden(
            f"only home nodes of {where}, and nodes whose operator has the right `view`, can read the logs of {name}",
            hint=f"the namespace's owner gives that right: `veil namespace rights grant {where} ACCOUNT view --dir NODE_DIR`",
        )
    desired = desired_of(workload)
    if desired.is_over:
        raise NotFound(f"{name} has ended, and its Pods are gone", hint=f"`veil describe {name}` shows how it ended")
    if not desired.replicas or desired.paused:
        raise _without_instance(name)
    return []


def _without_instance(name: str) -> NotFound:
    return NotFound(f"{name} has no Pod yet", hint=f"`veil describe {name}` shows why")


def _selected(client: BlockingClient, selector: str, where: str) -> list[Obj]:
    """Returns the instances that match ``selector``, or else those whose pods do: pods have more labels. Raises NotFound."""
    from veil.client.kinds import INSTANCES, PODS

    instances: list[Obj] = client.list(INSTANCES, where, labels=selector)["items"]
    if not instances:
        pods = {_replica_of(pod) for pod in client.list(PODS, where, labels=selector)["items"]}
        instances = [instance for instance in client.list(INSTANCES, where)["items"] if _replica_of(instance) in pods]
    if instances:
        return instances
    raise NotFound(f"no Pod in namespace {where} has {selector}", hint="`veil get pods` lists them")


def _replica_of(obj: Obj) -> tuple[str | None, ...]:
    labels = obj["metadata"].get("labels") or {}
    return tuple(labels.get(f"veil.dev/{name}") for name in ("workload", "generation", "replica"))


class _Printer:
    """Prints logs, whole lines at a time, so that those of several instances do not mix."""

    def __init__(self, connection: NodeConnection, where: str, *, awaits_each: bool, **options: Any) -> None:
        self._connection = connection
        self._where = where
        self._awaits_each = awaits_each
        self._options = options
        self._lock = threading.Lock()
        self.errors: list[VeilError] = []

    def guarded(self, name: str, label: str) -> None:
        """Prints as :meth:`print` does, but collects the error, so that one missing log does not stop the others."""
        try:
            self.print(name, label)
        except VeilError as error:
            self.errors.append(error)

    def print(self, name: str, label: str) -> None:
        from veil.cli.instances.starting import after_start
        from veil.client.kinds import INSTANCES

        prefix = click.style(f"[{label}] ", fg="cyan").encode() if label and sys.stdout.isatty() else f"[{label}] ".encode()
        partial_line = b""
        with self._connection.client() as client:
            if self._awaits_each:
                after_start(name, lambda: [client.get(INSTANCES, name, self._where)], self._options["container"])
            for piece in client.logs(INSTANCES, name, self._where, **self._options):
                if not label:
                    self._write(piece)
                    continue
                *lines, partial_line = (partial_line + piece).split(b"\n")
                self._write(b"".join(prefix + line + b"\n" for line in lines))
        if partial_line:
            self._write(prefix + partial_line + b"\n")

    def _write(self, data: bytes) -> None:
        with self._lock:
            click.echo(data, nl=False)
            sys.stdout.flush()
