"""A Pod with ``once`` as a task: its deletion, and the faults of its nodes."""

import asyncio
import json
from dataclasses import replace
from functools import partial
from typing import Any

import pytest

from tests.unit.features.task_pools.pool_world import USER, PoolWorld, SlotHost, eventually, target
from veil.api.guests import WithGuests
from veil.api.kinds import BARE_POD, POD
from veil.api.kubernetes.held_pods import HeldPods
from veil.api.targets import Options
from veil.api.verbs import listing
from veil.api.watches import Watch
from veil.base.types import Obj
from veil.errors import ManifestInvalid

pytestmark = pytest.mark.looptime


async def running(world: PoolWorld, command: str = "serve", **more: Any) -> SlotHost:
    await world.pool()
    host = await world.place()
    await world.pod("a", command, once=True, restartPolicy="OnFailure", **more)
    await world.until("Running")
    return host


async def delete(world: PoolWorld, grace_s: int) -> None:
    await world.verbs.delete(USER, target(BARE_POD, "a"), Options(grace_s=grace_s), {})


async def deleted_event(world: PoolWorld, **query: str) -> Obj:
    pods = target(POD)
    held = HeldPods(
        world.store,
        listing.single_pod_matcher(world.store, USER, pods, {}),
        partial(listing.listed, world.store, USER, BARE_POD, query={}),
    )
    show = partial(listing.listed, world.store, USER, POD, query={})
    watch = Watch(
        WithGuests(world.store, sees_guests=True),
        POD,
        listing.matcher(world.store, USER, pods, {}),
        show,
        query,
        concerned=listing.concerned(pods, {}),
        held=held,
    )
    async for lines in watch.lines(asyncio.Event(), asyncio.Event()):
        if (event := json.loads(lines.splitlines()[-1]))["type"] == "DELETED":
            return dict(event["object"])
    raise AssertionError("the watch has ended")


async def test_it_stays_for_its_grace_period_which_a_further_deletion_shortens(world: PoolWorld) -> None:
    await running(world, "stubborn", terminationGracePeriodSeconds=1)
    version, last = str(world.store.resource_version), asyncio.create_task(deleted_event(world))
    await delete(world, 3000)
    await asyncio.sleep(5)
    pod = world.get(POD, "a")
    assert (pod["metadata"]["deletionGracePeriodSeconds"], *pod["status"]["containerStatuses"][0]["state"]) == (3000, "running")
    await delete(world, 1)
    status = (await asyncio.wait_for(last, 5))["status"]
    assert (status["phase"], status["containerStatuses"][0]["state"]["terminated"]["exitCode"]) == ("Failed", 137)
    assert (world.pods(), world.starts) == ([], 1)
    resumed = await deleted_event(world, resourceVersion=version)
    assert (resumed["metadata"]["name"], resumed["metadata"]["uid"]) == ("a", pod["metadata"]["uid"])


async def test_one_without_a_slot_goes_at_once(world: PoolWorld) -> None:
    await world.pool()
    await world.pod("a", once=True)
    await delete(world, 30)
    assert world.pods() == []


async def test_its_spec_cannot_change_and_its_labels_can(world: PoolWorld) -> None:
    await world.pod("a", once=True, hostname="one")
    await world.patch(BARE_POD, "a", metadata={"labels": {"b": "c"}})
    with pytest.raises(ManifestInvalid, match="immutable"):
        await world.patch(BARE_POD, "a", spec={"hostname": "two"})


async def test_it_outlasts_restarts_of_both_nodes(world: PoolWorld) -> None:
    host = await running(world)
    objects = await world.stop()
    await host.stop()
    host.finish(1)
    await host.start()
    world.start(objects)
    await eventually(lambda: world.get(POD, "a")["status"]["veilRestarts"] == 1)
    assert (world.pods(), sum(verb == "create" for verb, _ in host.machine.calls)) == (["Running"], 2)


@pytest.mark.long(in_ci=True)
async def test_it_fails_after_the_fencing_time_and_its_host_comes_back_to_start_nothing(world: PoolWorld) -> None:
    host = await running(world, terminationGracePeriodSeconds=5)
    host.is_cut_off = True
    await host.stop()
    host.finish(1)
    await world.place()
    await asyncio.sleep(63)
    assert world.pods() == ["Running"]
    await world.until("Failed")
    await host.start()
    await asyncio.sleep(2)
    host.is_cut_off = False
    await eventually(lambda: not host.machine.records)
    assert (world.pods("reason"), world.starts) == (["NodeLost"], 1)


async def test_a_host_that_is_fenced_ends_it_for_good(world: PoolWorld) -> None:
    host = await running(world)
    host.slots.set_desired({key: replace(one, starts=False, runs=False) for key, one in host.held.items()})
    await asyncio.sleep(2)
    host.slots.set_desired(host.held)
    await world.until("Failed")
    assert (world.pods("reason"), world.starts) == (["NodeLost"], 1)
