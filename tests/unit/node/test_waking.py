"""A change wakes the loops that read what has changed, and no others."""

from collections.abc import Callable

import pytest

from tests.doubles.api import a_workload, an_instance
from tests.unit.node.world import World
from veil.base.types import Digest, Obj
from veil.node.parts.forward_references import Duty
from veil.node.waking import WOKEN_BY_REGISTRY, wake_on_changes

WITH_DATA = {"template": {"volumes": [{"name": "data", "claim": {}}]}}


def woken_by(world: World, change: Callable[[], object]) -> set[Duty]:
    woken: set[Duty] = set()
    wake_on_changes(world.projection, world.store, world.reports, lambda *duties: woken.update(duties))
    change()
    return set(woken)


def test_blocks_wake_by_what_they_change() -> None:
    world = World()

    def back() -> None:
        with world.projection.batch() as writer:
            writer.rollback(0)

    assert woken_by(world, lambda: world.write(lambda writer: writer.finalize("safe", 1))) == set()
    assert woken_by(world, lambda: world.append(3, 1, Digest(bytes(32)))) == {Duty.APPENDS}
    assert woken_by(world, lambda: world.register(world.other)) == set(WOKEN_BY_REGISTRY)
    assert woken_by(world, lambda: world.projection.put_ahead([])) == set(WOKEN_BY_REGISTRY)
    for change in (back, lambda: world.projection.become(World().projection)):
        assert woken_by(world, change) == {*WOKEN_BY_REGISTRY, Duty.APPENDS}


def test_placement_is_woken_when_an_instance_comes_ends_or_goes_and_not_by_its_status() -> None:
    world, both = World(), {Duty.STATUS, Duty.PLACEMENT}
    ending = an_instance() | {"metadata": an_instance()["metadata"] | {"deletionTimestamp": "2026-01-01T00:00:00Z"}}
    assert woken_by(world, lambda: world.store.put(an_instance(phase="Pending"))) == both
    assert woken_by(world, lambda: world.store.put(an_instance())) == {Duty.STATUS, Duty.SERVICES}
    assert woken_by(world, lambda: world.store.put(ending)) == {*both, Duty.FOREIGN}
    assert woken_by(world, lambda: world.store.put(an_instance())) == both
    assert woken_by(world, lambda: world.store.delete("Instance", "default", "hello-1-0")) == {*both, Duty.SERVICES}


def test_services_follow_at_once_when_a_replica_becomes_ready_or_ceases_to_be() -> None:
    world = World()

    def wakes(**status: object) -> bool:
        return Duty.SERVICES in woken_by(world, lambda: world.store.put(an_instance() | {"status": status}))

    assert not wakes(phase="Pending")
    assert wakes(phase="Running", ready=True)
    assert not wakes(phase="Running", ready=True, restarts=1)
    assert wakes(phase="Terminating", ready=False)
    assert wakes(phase="Running", ready=True)
    assert Duty.SERVICES in woken_by(world, lambda: world.store.delete("Instance", "default", "hello-1-0"))


@pytest.mark.parametrize(
    ("spec", "records"),
    [
        ({}, set()),
        ({"everyNode": True}, {Duty.EVERYWHERE}),
        ({"template": {"restartPolicy": "Never"}}, {Duty.ENDINGS}),
        (WITH_DATA, {Duty.DATA}),
        ({"template": 7}, set()),
        ({"template": {"volumes": [7]}}, set()),
    ],
)
def test_a_record_is_looked_at_only_for_workloads_that_have_it(spec: Obj, records: set[Duty]) -> None:
    world = World()
    world.store.put(an_instance(phase="Pending"))
    assert woken_by(world, lambda: world.store.put(a_workload(**spec))) == {Duty.STATUS, *records}
    assert woken_by(world, lambda: world.store.put(an_instance(ready=False))) == {Duty.STATUS, *(records & {Duty.DATA})}


async def test_a_status_is_computed_again_after_every_write_but_its_own() -> None:
    world = await World().start()
    await world.workload()
    await world.reader.sync()
    before = world.store.get("Workload", "default", "hello")
    assert woken_by(world, world.reports.refresh_workloads) == set()
    assert woken_by(world, lambda: world.store.put(before)) == {Duty.STATUS}


def test_other_kinds_wake_by_the_table() -> None:
    world = World()
    assert woken_by(world, lambda: world.store.put({"kind": "Service", "metadata": {"name": "web"}})) == {Duty.SERVICES}
    assert woken_by(world, lambda: world.store.put({"kind": "Event", "metadata": {"name": "web"}})) == set()


def test_the_status_of_a_service_wakes_nothing() -> None:
    world = World()
    web = world.store.put({"kind": "Service", "metadata": {"name": "web"}})
    assert woken_by(world, lambda: world.store.put(web | {"status": {"conditions": []}})) == set()
    assert woken_by(world, lambda: world.store.put(web | {"spec": {"type": "NodePort"}})) == {Duty.SERVICES}
    assert woken_by(world, lambda: world.store.delete("Service", "", "web")) == {Duty.SERVICES}
