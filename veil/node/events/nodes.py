"""The node notes what happens to members as Kubernetes' Events: by the registry, by the mesh, and by its own conditions."""

from collections.abc import Iterator
from typing import NamedTuple

from veil.node.instances.events import InstanceEvents
from veil.store.objects import ObjectStore
from veil.types import Obj

NAMESPACE = "default"
"""Where Kubernetes keeps events of what has none."""

_SAID_ELSEWHERE = {"Reachable", "Eligible"}
"""Conditions that only repeat what the mesh and the registry say."""

_USUAL = {"Pending", "Active", "Cordoned", "Leaving"}


class NodeEventText(NamedTuple):
    reason: str
    message: str
    usual: bool


class NodeEvents:
    """Notes what has changed since the last look; the first one after a start only looks."""

    def __init__(self, store: ObjectStore, events: InstanceEvents) -> None:
        self._store = store
        self._events = events
        self._seen: dict[str, Obj] = {}

    def sync(self) -> None:
        nodes = {node["metadata"]["name"]: node for node in self._store.list("Node")}
        for name in nodes.keys() & self._seen.keys():
            if nodes[name]["status"] == self._seen[name]:
                continue
            node = {**nodes[name], "metadata": {**nodes[name]["metadata"], "namespace": NAMESPACE}}
            for reason, message, usual in told(self._seen[name], node["status"]):
                self._events.note(node, reason, message, name, usual=usual)
        self._seen = {name: node["status"] for name, node in nodes.items()}


def told(before: Obj, after: Obj) -> Iterator[NodeEventText]:
    """Yields what is worth a note between two statuses of a Node.

    A member that is only suspected to be dead is not, nor what is not known yet.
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
    known = {entry["type"]: entry["status"] for entry in before.get("conditions", [])}
    for entry in after.get("conditions", []):
        if entry["type"] not in _SAID_ELSEWHERE and {known.get(entry["type"]), entry["status"]} == {"True", "False"}:
            well = entry["status"] == "True"
            yield NodeEventText(
                entry["reason"], f"{entry['type']}: {entry['message'] or ('well again' if well else 'not well')}", well
            )
