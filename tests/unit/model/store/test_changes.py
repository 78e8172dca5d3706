"""A part that follows the stores by their changes sees what a look at everything would."""

import pytest

from tests.unit.node.world import HELLO, World
from veil.base.types import Obj
from veil.model.store.ahead import Key
from veil.model.store.rows import DERIVED_MAX, NodeRows
from veil.model.wire.objects import KINDS, object_id

WORKLOAD = KINDS["Workload"]


def colour_of(obj: Obj) -> str | None:
    return obj["spec"].get("colour")


def test_an_object_moves_between_groups_and_leaves_them() -> None:
    store = World().store

    def put(name: str, **spec: str) -> None:
        store.put({"kind": "ConfigMap", "metadata": {"namespace": "a", "name": name}, "spec": spec})

    def names(colour: str) -> list[str]:
        return [one["metadata"]["name"] for one in store.grouped("ConfigMap", colour_of).of(colour)]

    put("z", colour="red")
    put("b", colour="red")
    assert names("red") == ["b", "z"]
    put("z", colour="blue")
    put("b")
    put("short", colour="red")
    store.delete("ConfigMap", "a", "short")
    assert (names("red"), names("blue")) == ([], ["z"])
    store.delete("ConfigMap", "a", "z")
    assert not store.grouped("ConfigMap", colour_of).samples()
    assert store.list("ConfigMap") == store.list("ConfigMap", "a") == [store.get("ConfigMap", "a", "b")]


def test_a_rollback_reports_the_objects_that_it_changes_and_a_failed_batch_none() -> None:
    world, changed = World(), list[Key]()
    kept, late = object_id("default", "kept"), object_id("default", "late")
    rows = [world.anchor("Workload", of, b"") for of in (kept, HELLO)]
    world.forget("Workload", HELLO)
    world.anchor("Workload", late, b"")
    world.projection.subscribe_objects(changed.append)
    assert changed == [(WORKLOAD, kept), (WORKLOAD, late)]
    changed.clear()
    with pytest.raises(ZeroDivisionError):
        world.write(lambda writer: (writer.delete_object(WORKLOAD, kept), 1 / 0))
    assert not changed
    with world.projection.batch() as writer:
        writer.rollback(2)
    assert changed == [(WORKLOAD, late), (WORKLOAD, HELLO)]
    assert world.projection.objects(WORKLOAD) == rows


def test_what_follows_from_the_nodes_holds_until_one_changes() -> None:
    world = World()
    assert world.projection.nodes().derived("key", lambda: 1) == 1
    world.anchor("Workload", HELLO, b"")
    assert world.projection.nodes().derived("key", lambda: 2) == 1
    world.register(world.other)
    assert world.projection.nodes().derived("key", lambda: 3) == 3


def test_workloads_cannot_fill_the_memory_with_their_questions() -> None:
    rows = NodeRows()
    for key in range(DERIVED_MAX + 1):
        rows.derived(key, lambda: "first")
    assert (rows.derived(DERIVED_MAX, lambda: "again"), rows.derived(0, lambda: "again")) == ("first", "again")
