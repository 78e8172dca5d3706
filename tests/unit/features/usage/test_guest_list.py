"""Each machine of a lender shows the guests of all its machines, and a third organisation sees none."""

import asyncio
from dataclasses import replace
from unittest.mock import Mock

import pytest

from tests.unit.features.usage.partners import OPERATOR
from veil.api.kinds import INSTANCE, POD
from veil.api.targets import RequestTarget
from veil.base.types import LABEL_BORROWER, LogOptions
from veil.errors import Forbidden
from veil.features.guest_list.capability import GuestListCapability
from veil.model.wire.peers.tasks import GENERATIONS, TaskOrder
from veil.secrecy.access.rules import ApiAction
from veil.secrecy.access.users import ApiUser, Grant

pytestmark = [pytest.mark.looptime, pytest.mark.long(in_ci=True)]


def listed(node, kind=INSTANCE, selector=LABEL_BORROWER):
    return node.verbs.select(OPERATOR, RequestTarget(kind=kind), {"labelSelector": selector})


async def log_of(node, instance, **options):
    return b"".join([piece async for piece in node.parts.protocols.logs.logs(instance, LogOptions(**options))])


async def test_a_guest_is_listed_measured_and_read_until_it_ends(world):
    await world.found(GuestListCapability)
    host, sibling, third = (world.nodes[name] for name in ("clinic-1", "clinic-2", "city-1"))
    key = host.win(await world.apply("lab", "train", 1, labels={LABEL_BORROWER: "city", "veil.dev/max-slots": "1"}))
    host.win(await world.apply("clinic", "own", 1))
    await asyncio.sleep(5)
    for node in (host, sibling):
        (guest,), (pod,) = listed(node), listed(node, POD)
        assert (pod["metadata"]["name"], pod["metadata"]["labels"][LABEL_BORROWER]) == ("train-1-0", "lab")
        assert (pod["spec"]["nodeName"], pod["spec"]["containers"][0]["name"], pod["status"]["veilReady"]) == (
            "clinic-1",
            "fit",
            "1/1",
        )
        assert await log_of(node, guest) == b"epoch 1\n"
        assert list(await node.parts.protocols.use.used([guest])) == [("lab", "train-1-0")]
    assert not any(b"train-1-0" in path.read_bytes() for path in host.directory.glob("store.db*"))
    assert not listed(third)
    assert not await third.parts.protocols.use.used([guest])
    admin, reading = ApiUser("ada", grants=(Grant("cluster-admin"),)), ApiAction(verb="get", resource="pods", namespace="lab")
    for node, subresource, may in ((sibling, "log", True), (sibling, "exec", False), (third, "log", False)):
        assert node.parts.listeners.api._sources.authorizer.allows(admin, replace(reading, subresource=subresource)) is may
    await host.stop(is_killed=True)
    await asyncio.sleep(5)
    assert [guest["status"]["reason"] for guest in listed(sibling)] == ["NodeLost"]
    await host.start()
    host.end(key)
    await asyncio.sleep(5)
    assert listed(host) == listed(sibling) == []


async def test_only_the_site_reads_past_the_rules_of_a_dataset(world):
    await world.found(GuestListCapability)
    host = world.nodes["clinic-1"]
    host.win(await world.apply("lab", "train", 1))
    await asyncio.sleep(2)
    (guest,), rules, refusal = (
        listed(host),
        host.parts.replicas.hosting.agent.sessions._datasets,
        Forbidden("the site forbids it"),
    )
    rules.check = Mock(side_effect=refusal)
    for name in ("clinic-1", "clinic-2"):
        assert await log_of(world.nodes[name], guest, for_site=True) == b"epoch 1\n"
    for name, for_site in (("clinic-2", False), ("lab-1", False), ("lab-1", True)):
        assert await log_of(world.nodes[name], guest, for_site=for_site) == b"the site forbids it\n"


async def test_a_task_is_a_pod_and_keeps_its_log(world):
    await world.found(GuestListCapability)
    host, sibling = world.nodes["clinic-1"], world.nodes["clinic-2"]
    pool, task = (
        await world.apply("lab", "pool", 2, labels={"veil.dev/max-slots": "1"}, taskPool=True),
        await world.apply("lab", "like", 1),
    )
    slot, slots = host.win(pool), host.parts.replicas.hosting.slots
    await asyncio.sleep(1)
    order = TaskOrder(bytes(16), slots.node.leaf(slot), "task", GENERATIONS.start, 0, task.template, task.resources)
    assert slots.admit(world.nodes["lab-1"].peer, order) == "accepted"
    await asyncio.sleep(5)
    assert [guest["spec"]["workload"] for guest in listed(sibling)] == ["pool", "task"]
    assert [pod["status"]["phase"] for pod in listed(sibling, POD)] == ["Running"]
    host.finish(*slots.records)
    await asyncio.sleep(5)
    assert [pod["status"]["phase"] for pod in listed(sibling, POD)] == ["Succeeded"]
    assert await log_of(sibling, listed(sibling)[1]) == b"epoch 1\n"
