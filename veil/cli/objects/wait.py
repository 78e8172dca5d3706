"""Implements `veil wait`, which waits until a condition holds or an object is gone."""

import re
from typing import TYPE_CHECKING, Any

import click

from veil.cli.completion_words import objects
from veil.client.command_line.connection import NodeConnection, names_of, namespace_option, parse_duration
from veil.client.command_line.examples import examples
from veil.client.command_line.output import progress
from veil.model.kube_rules.jsonpath import PathMisfit, rendered
from veil.model.manifest.values.conditions import StatusCondition, conditions_of

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Resource

EXPLAINED = ("Workload", "GitSource", "Service", "Ingress")
"""Holds kinds that `veil why` takes by kind and name."""


@click.command(
    epilog=examples(
        {
            "wait until a workload is available": "veil wait hello --for condition=Available --timeout 5m",
            "wait until it is gone": "veil wait deployment/hello --for delete",
        }
    )
)
@click.argument("words", nargs=-1, required=True, metavar="KIND/NAME...", shell_complete=objects)
@click.option("--for", "goal", required=True, help="condition=NAME, condition=NAME=VALUE, jsonpath={PATH}=VALUE, or delete")
@click.option("--timeout", default="60s", show_default=True, help="how long to wait, e.g. 30s, 5m")
@namespace_option
@click.pass_obj
def wait(connection: NodeConnection, words: tuple[str, ...], goal: str, timeout: str, namespace: str) -> None:
    """Wait until objects have a condition or a value, or are deleted."""
    import time

    from veil.errors import ConfigInvalid

    kind, _, rest = goal.partition("=")
    condition, _, value = rest.partition("=")
    path = re.fullmatch(r"(\{.*\})(?:=(.*))?", rest) if kind == "jsonpath" else None
    if (kind, bool(rest)) not in (("condition", True), ("delete", False)) and path is None:
        raise ConfigInvalid(
            f"--for={goal} is not understood",
            hint="--for=condition=Available, --for=condition=Ready=False, --for=jsonpath={.spec.replicas}=2, --for=delete",
        )
    deadline = time.monotonic() + parse_duration(timeout)
    where = connection.namespace(namespace)
    with connection.client() as client:
        for resource, name in names_of(words, kind_needed=kind == "delete"):
            if not name:
                raise ConfigInvalid(f"which of the {resource.plural}?", hint="for example `veil wait deployment/hello --for=…`")
            with progress(f"waiting for {resource.kind} {name}: {goal}"):
                left_s = max(0.0, deadline - time.monotonic())
                if kind == "delete":
                    _await_deletion(client, resource, where, name, left_s)
                elif path is not None:
                    _await_value(client, resource, where, name, (path[1], path[2]), left_s)
                else:
                    _await_condition(client, resource, where, name, (condition, value or "True"), left_s)
            click.echo(f"{resource.singular}/{name} {'deleted' if kind == 'delete' else 'condition met'}")


def _await_deletion(client: BlockingClient, resource: Resource, where: str, name: str, left_s: float) -> None:
    from veil.errors import DeadlineExceeded

    listing = client.list(resource, where, fields=f"metadata.name={name}")
    if not listing["items"]:
        return
    try:
        since = listing["metadata"]["resourceVersion"]
        for change in client.watch(resource, where, since=since, fields=f"metadata.name={name}", timeout_s=left_s):
            if change.type == "DELETED":
                return
    except DeadlineExceeded as error:
        raise DeadlineExceeded(f"{resource.kind} {name} is still there", hint="look with `veil describe`") from error


def _await_value(
    client: BlockingClient, resource: Resource, where: str, name: str, wanted: tuple[str, str | None], left_s: float
) -> None:
    """Waits until a field is there, or has this value."""
    from veil.errors import DeadlineExceeded

    template, value = wanted
    last = client.get(resource, name, where)
    try:
        since = last["metadata"]["resourceVersion"]
        if _has(last, template, value):
            return
        for change in client.watch(resource, where, since=since, fields=f"metadata.name={name}", timeout_s=left_s):
            last = change.object
            if change.type != "DELETED" and _has(last, template, value):
                return
    except DeadlineExceeded as error:
        actual = _present_text(template, last)
        raise DeadlineExceeded(
            f"{resource.kind} {name}: {template} is {actual or 'not there'}",
            hint=f"`veil describe {resource.kind.lower()}/{name}`",
        ) from error


def _present_text(template: str, obj: dict[str, Any]) -> str:
    """Returns nothing for a path that does not fit yet, as one into a list that has to grow."""
    try:
        return rendered(template, obj)
    except PathMisfit:
        return ""


def _has(obj: dict[str, Any], template: str, value: str | None) -> bool:
    actual = _present_text(template, obj)
    return bool(actual) if value is None else actual == value


def _await_condition(
    client: BlockingClient, resource: Resource, where: str, name: str, wanted: tuple[str, str], left_s: float
) -> None:
    from veil.errors import DeadlineExceeded
    from veil.model.rollout.status import WITHHELD

    last: dict[str, Any] = client.get(resource, name, where)
    try:
        if _holds(last, wanted):
            return
        if _condition(last, wanted[0]).get("reason") == WITHHELD:
            click.echo(f"this node cannot see whether {resource.kind} {name} is {wanted[0]}{_state(last, wanted[0])}", err=True)
        since = last["metadata"]["resourceVersion"]
        for change in client.watch(resource, where, since=since, fields=f"metadata.name={name}", timeout_s=left_s):
            last = change.object
            if change.type != "DELETED" and _holds(last, wanted):
                return
    except DeadlineExceeded as error:
        raise DeadlineExceeded(
            f"{resource.kind} {name}: {_unmet(last, wanted)}",
            hint=f"`veil {'why' if resource.kind in EXPLAINED else 'describe'} {resource.kind.lower()}/{name}` shows why",
        ) from error


def _condition(obj: dict[str, Any], name: str) -> StatusCondition:
    return next(
        (condition for condition in conditions_of(obj) if condition.get("type", "").lower() == name.lower()), StatusCondition()
    )


def _is_as_wanted(obj: dict[str, Any], wanted: tuple[str, str]) -> bool:
    return str(_condition(obj, wanted[0]).get("status", "")).lower() == wanted[1].lower()


def _holds(obj: dict[str, Any], wanted: tuple[str, str]) -> bool:
    """True if the condition is as wanted, and speaks of the newest generation."""
    generation = obj["metadata"].get("generation", 0)
    return _is_as_wanted(obj, wanted) and _condition(obj, wanted[0]).get("observedGeneration", generation) >= generation


def _unmet(obj: dict[str, Any], wanted: tuple[str, str]) -> str:
    """Returns why :func:`_holds` is false."""
    name, value = wanted
    observed = _condition(obj, name).get("observedGeneration")
    if observed is not None and _is_as_wanted(obj, wanted):
        return f"{name} is {value} for generation {observed}, and not yet known for generation {obj['metadata']['generation']}"
    return f"{name} is not {value}{_state(obj, name)}"


def _state(obj: dict[str, Any], name: str) -> str:
    condition = _condition(obj, name)
    parts = [str(condition[key]) for key in ("reason", "message") if condition.get(key)]
    if parts:
        return f" ({': '.join(parts)})"
    others = [item["type"] for item in conditions_of(obj)]
    return (
        f" (it has no such condition, only {', '.join(others)})" if others and not condition else " (nothing is known of it yet)"
    )
