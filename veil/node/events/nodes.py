"""The node notes what happens to members as Kubernetes' Events: by the registry, by the mesh, and by its own conditions."""

from collections.abc import Iterator
from typing import NamedTuple

from veil.base.types import Obj
from veil.model.store.objects import ObjectStore
from veil.node.instances.events import InstanceEvents

NAMESPACE = "default"
"""Kubernetes keeps the events of objects without a namespace here."""

_REDUNDANT_CONDITIONS = {"Reachable", "Eligible"}
"""Conditions that only repeat what the mesh and the registry say."""

_USUAL = {"Pending", "Active", "Cordoned", "Leaving"}


class NodeEventText(NamedTuple):
    reason: str
    message: str
    usual: bool


class NodeEvents:
    """Notes the changes of Nodes since the last :meth:`sync`. The first call only remembers their statuses."""

    def __init__(self, store: ObjectStore, events: InstanceEvents) -> None:
        self._store = store
        self._events = events
        self._last_statuses: dict[str, Obj] = {}

    def sync(self) -> None:
        nodes = {node["metadata"]["name"]: node for node in self._store.list("Node")}
        for name in nodes.keys() & self._last_statuses.keys():
            if nodes[name]["status"] == self._last_statuses[name]:
                continue
            node = {**nodes[name], "metadata": {**nodes[name]["metadata"], "namespace": NAMESPACE}}
            for reason, message, usual in describe_change(self._last_statuses[name], node["status"]):
                self._events.note(node, reason, message, name, usual=usual)
        self._last_statuses = {name: node["status"] for name, node in nodes.items()}


def describe_change(before: Obj, after: Obj) -> Iterator[NodeEventText]:
    """Yields what is worth a note between two statuses of a Node.

    A member that is only suspected to be dead gets no event, nor does a change from or to Unknown.
    """
    if before["phase"] != after["phase"]:
        yield NodeEventText(
            after["phase"],
            f"its phase in the registry changed from {before['phase']} to {after['phase']}",
            after["phase"] in _USUAL,
        )
    if (after["mesh"] == "dead") != (before["mesh"] == "dead"):
        dead = after["mesh"] == "dead"
        yield NodeEventText("Dead" if dead else "Alive", "it has stopped answering" if dead else "it answers again", not dead)
    previous = {entry["type"]: entry["status"] for entry in before.get("conditions", [])}
    for entry in after.get("conditions", []):
        if entry["type"] not in _REDUNDANT_CONDITIONS and {previous.get(entry["type"]), entry["status"]} == {"True", "False"}:
            well = entry["status"] == "True"
            yield NodeEventText(
                entry["reason"], f"{entry['type']}: {entry['message'] or ('well again' if well else 'not well')}", well
            )
