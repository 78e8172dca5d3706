"""A store collects the Events that a node notes, by a clock that the test moves."""

import itertools

from tests.doubles.clocks import HandClock
from veil.base.types import Obj
from veil.model.store.objects import RV_BLOCK, ObjectStore
from veil.node.instances.events import InstanceEvents


class Noted:
    def __init__(self) -> None:
        counter = itertools.count(1, RV_BLOCK)
        self.clock = HandClock()
        self.store = ObjectStore(None, reserve_rv=lambda count: next(counter))
        self.events = InstanceEvents(self.store, self.clock)
        self.status: Obj = {}

    def say(self, name: str = "hello-1-0", **status: object) -> None:
        after = {"phase": "Creating", "reason": "", **status}
        self.events.note_change(instance(name), self.status, after)
        self.status = after

    def all(self) -> list[tuple[str, str, int]]:
        ordered = sorted(self.store.list("Event"), key=lambda one: (one["firstTimestamp"], one["metadata"]["name"]))
        return [(one["type"], one["reason"], one["count"]) for one in ordered]


def instance(name: str) -> Obj:
    metadata = {"name": name, "namespace": "default", "uid": "u", "labels": {"veil.dev/workload": "hello"}}
    return {"apiVersion": "veil.dev/v1alpha1", "kind": "Instance", "metadata": metadata}
