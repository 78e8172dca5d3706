"""Implements `veil describe`, which prints objects for people: their spec, status, conditions, instances and events."""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

import click

from veil.base.output.printable import printable
from veil.base.types import ObjectMeta, metadata_of
from veil.cli.completion_words import objects
from veil.client.command_line.connection import NodeConnection, is_bare_name, names_of, namespace_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import columns, dump, style

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Resource

_HIDDEN_PREFIXES = ("kopf.", "kubectl.kubernetes.io/")
"""Annotations with these prefixes are for programs, and are not printed."""

_USERS_VALUES = ("Labels:", "Annotations:", "  template:", "  jobTemplate:", "  workload:", "  data:")
"""These lines begin what a user gave to programs. An account in it is printed as it is."""


@click.command(
    epilog=examples(
        {
            "a workload with its Pods and events": "veil describe hello",
            "a node with its conditions": "veil describe node/node-1",
        }
    )
)
@click.argument("words", nargs=-1, required=True, metavar="KIND NAME...", shell_complete=objects)
@namespace_option
@click.pass_obj
def describe(connection: NodeConnection, words: tuple[str, ...], namespace: str) -> None:
    """Show an object in detail: its spec, conditions, Pods and events."""
    from veil.client.kinds import INSTANCES

    where = connection.namespace(namespace)
    with connection.client() as client:
        if is_bare_name(words) and client.find(INSTANCES, words[0], where):
            words = (INSTANCES.plural, *words)
        live_objects = []
        for resource, name in names_of(words):
            names = [name] if name else [item["metadata"]["name"] for item in client.list(resource, where)["items"]]
            live_objects += [(resource, client.get(resource, object_name, where)) for object_name in names]
        for index, (resource, obj) in enumerate(live_objects):
            lines = _with_names(connection, _description_lines(client, resource, obj))
            click.echo("\n" * bool(index) + "\n".join(lines))


def _with_names(connection: NodeConnection, lines: Iterable[str]) -> Iterator[str]:
    is_users = False
    for line in lines:
        if not line.startswith("   "):
            is_users = line.startswith(_USERS_VALUES)
        yield line if is_users else connection.named(line)


def _description_lines(client: BlockingClient, resource: Resource, obj: dict[str, Any]) -> Iterator[str]:
    metadata = metadata_of(obj)
    status = obj.get("status") or {}
    yield from _head(obj)
    if obj.get("spec"):
        yield from _section("Spec", obj["spec"])
    other_status = {key: value for key, value in status.items() if key not in ("conditions", "kopf")}
    if other_status:
        yield from _section("Status", other_status)
    if conditions := status.get("conditions"):
        yield ""
        yield "Conditions:"
        rows = [[item.get(key, "") for key in ("type", "status", "reason", "message")] for item in conditions]
        yield from columns(["TYPE", "STATUS", "REASON", "MESSAGE"], rows, indent="  ")
    if resource.kind == "Workload":
        yield from _instances(client, metadata)
        yield from _events(client, metadata["namespace"], labels=f"veil.dev/workload={metadata['name']}")
    elif resource.kind in ("Instance", "Pod", "GitSource"):
        yield from _events(client, metadata["namespace"], fields=f"involvedObject.name={metadata['name']}")
    elif resource.kind == "HorizontalPodAutoscaler":  # it usually has the name of its workload
        selector = f"involvedObject.kind={resource.kind},involvedObject.name={metadata['name']}"
        yield from _events(client, metadata["namespace"], fields=selector)


def _head(obj: dict[str, Any]) -> Iterator[str]:
    metadata = metadata_of(obj)
    annotations = {
        key: value for key, value in (metadata.get("annotations") or {}).items() if not key.startswith(_HIDDEN_PREFIXES)
    }
    facts = {
        "Name": metadata["name"],
        "Namespace": metadata.get("namespace", ""),
        "Kind": f"{obj['kind']} ({obj['apiVersion']})",
        "Labels": _pairs(metadata.get("labels")),
        "Annotations": _pairs(annotations),
        "Generation": metadata.get("generation", ""),
        "Created": metadata.get("creationTimestamp", ""),
        "Deleting since": metadata.get("deletionTimestamp", ""),
    }
    for key, value in facts.items():
        if value != "":
            yield f"{key + ':':<16}{printable(str(value))}"


def _pairs(values: dict[str, str] | None) -> str:
    return ", ".join(printable(f"{key}={value}") for key, value in (values or {}).items())


def _section(title: str, value: dict[str, Any]) -> Iterator[str]:
    yield ""
    yield f"{title}:"
    for line in dump(value, "yaml").splitlines():
        key, colon, rest = line.partition(": ")
        yield "  " + (key + colon + style(rest) if colon else line)


def _instances(client: BlockingClient, metadata: ObjectMeta) -> Iterator[str]:
    from veil.client.kinds import INSTANCES

    labels = f"veil.dev/workload={metadata['name']}"
    items = client.list(INSTANCES, metadata["namespace"], labels=labels)["items"]
    yield ""
    yield "Pods:" if items else "Pods:           none"
    rows = []
    for item in items:
        status = item.get("status") or {}
        placement = status.get("placement") or {}
        leaf = f"shard {placement['shard']}, append {placement['sequence']}" if "sequence" in placement else ""
        rows.append(
            [
                item["metadata"]["name"],
                status.get("phase", "Pending"),
                status.get("restarts", 0),
                status.get("node", ""),
                leaf,
                status.get("reason", ""),
                status.get("message", ""),
            ]
        )
    if rows:
        header = ["NAME", "PHASE", "RESTARTS", "NODE", "PLACEMENT LOG", "REASON", "MESSAGE"]
        yield from columns(header, rows, indent="  ")


def _events(client: BlockingClient, namespace: str, *, labels: str = "", fields: str = "") -> Iterator[str]:
    """Yields the events, the newest last."""
    from veil.client.kinds import EVENTS
    from veil.errors import Forbidden

    try:
        items = client.list(EVENTS, namespace, labels=labels, fields=fields)["items"]
    except Forbidden:
        yield from ("", "Events: you may not list them")
        return
    if not items:
        return
    yield ""
    yield "Events:"
    rows = [
        [item["lastTimestamp"], item["type"], item["count"], item["reason"], item["involvedObject"]["name"], item["message"]]
        for item in sorted(items, key=lambda item: (item["lastTimestamp"], item["firstTimestamp"]))
    ]
    yield from columns(["LAST SEEN", "TYPE", "COUNT", "REASON", "OBJECT", "MESSAGE"], rows, indent="  ")
