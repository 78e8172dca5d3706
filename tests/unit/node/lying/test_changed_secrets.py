"""A whole node is home node, committee member and holder for a Secret that changes, and the others lie or are silent."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec import structs

from tests.doubles.mesh.serving import unchecked
from tests.unit.features.task_pools.pool_world import pod_spec
from tests.unit.node.lying.among_liars import DATABASE, HOME, HOST, RUNNING
from tests.unit.node.lying.changes import LOGIN, rotate, see
from veil.api.kinds import WORKLOAD
from veil.cluster.mesh.ports import PeerState
from veil.model.manifest.references import gather_contents
from veil.model.wire.codec import decode, encode
from veil.model.wire.compatibility import ENDORSEMENTS
from veil.model.wire.objects import Body, object_id
from veil.model.wire.peers.status import STATUS, StatusRecord
from veil.model.wire.peers.updates import KEYS_DEPOSIT, OBJECT_KEYS, STANDBY_KEYS, KeysDeposit, ObjectKeys, ObjectKeysQuestion
from veil.model.wire.placement.rounds import Renew
from veil.node.homes.shared_box import open_box
from veil.node.instances.replicas import desired_instances
from veil.node.instances.updated_objects import FOLDER, UpdatedObjects
from veil.node.parts.forward_references import Duty
from veil.node.updates.capability import UpdatesCapability
from veil.node.updates.fetching import HOME_PATIENCE_S
from veil.secrecy.placement.gate.claims import ReplicaClaim

pytestmark = pytest.mark.looptime

SHOP = object_id("default", "shop")
TEMPLATE = {"containers": [pod_spec()["containers"][0] | {"envFrom": [{"secretRef": {"name": "login", "optional": True}}]}]}


async def with_shop(world):
    world.set_policy(ENDORSEMENTS.since, has_channel=False)
    await world.turn()
    await world.turn(world.local.settings.lease_s)
    await world.apply(WORKLOAD, "shop", {"confidential": True, "template": TEMPLATE})
    await world.hold(world.host, [claim := world.true_claim(world.host, SHOP)])
    return claim


async def ask(machine, protocol, claim):
    record = StatusRecord(number=1, report=Renew(claim.bound, RUNNING), endorsements=claim.endorsements)
    return await machine.mesh.request(HOME.peer_id, protocol, encode(ObjectKeysQuestion(record)))


def false_claims(world, true):
    """Returns the holder's claim, an unendorsed one, a former one, one that was scaled away, and another workload's."""
    liar = world.liars[0]
    endorsed = world.true_claim(liar, SHOP), world.true_claim(liar, SHOP, replica=1), world.true_claim(liar, DATABASE)
    return [true, ReplicaClaim(world.append(world.leaf(liar, SHOP))), *endorsed]


async def test_a_home_node_gives_the_key_only_to_the_holder_of_a_template_that_names_it(world):
    claim, liar, nothing = await with_shop(world), world.liars[0], encode(ObjectKeys())
    keys = await rotate(world, b"new", 2)
    assert await ask(world.host, OBJECT_KEYS, claim) == encode(keys)
    for false in false_claims(world, claim):
        await world.send(liar, STATUS, world.batch(false))
        assert await ask(liar, OBJECT_KEYS, false) == nothing
    await world.apply(WORKLOAD, "shop", {"confidential": True, "template": TEMPLATE}, generation=2)
    assert await ask(world.host, OBJECT_KEYS, claim) == encode(keys)
    await world.hold(world.member, [successor := world.true_claim(world.member, SHOP, generation=2)])
    assert (await ask(world.host, OBJECT_KEYS, claim), await ask(world.member, OBJECT_KEYS, successor)) == (nothing, encode(keys))
    world.set_list(HOST)
    await world.turn()
    assert await ask(world.member, OBJECT_KEYS, successor) == nothing


async def test_two_members_stand_in_for_a_dead_home_node_and_only_to_the_holder(world):
    claim, liar, taken = await with_shop(world), world.liars[0], AsyncMock(return_value=b"")
    keys = await rotate(world, b"new", 2)
    for machine in (world.member, liar):
        see(world, machine, PeerState.ALIVE)
        machine.mesh.serve(KEYS_DEPOSIT, unchecked(taken))
    await world.capability(UpdatesCapability)._giver.sync_deposits()
    second, third = (decode(call.args[1], KeysDeposit) for call in taken.call_args_list)
    spoilt = structs.replace(third, share=third.share[::-1])
    await world.send(liar, KEYS_DEPOSIT, spoilt)
    assert not await ask(world.host, STANDBY_KEYS, claim)
    world.world.homes(world.liars[1].peer)
    see(world, world.liars[1], PeerState.DEAD)
    for false in false_claims(world, claim):
        assert not await ask(liar, STANDBY_KEYS, false)
    first = decode(await ask(world.host, STANDBY_KEYS, claim), KeysDeposit)
    assert open_box([third], 1, ObjectKeys) is None
    assert open_box([spoilt, first, second], 2, ObjectKeys) == (first.box, keys)


async def test_a_holder_waits_for_the_true_value_for_a_while_and_keeps_it(world, tmp_path):
    node, store, answer = world.node, world.world.store, AsyncMock()
    node.forward.loops[Duty.AGENT] = Mock()
    old = await rotate(world, b"old", 2)
    objects = gather_contents(TEMPLATE, lambda kind, name: store.find(kind, "default", name))
    bindings = [
        replace(node.replicas.placement.bindings()[0], template=encode(Body(spec={"template": TEMPLATE, "objects": objects})))
    ]

    def seen(updated=node.replicas.updated_objects):
        (instance,) = updated.apply_to(desired_instances(bindings, world.world.projection, caught_up=True), bindings).values()
        return [variable["value"] for variable in instance.spec["containers"][0].get("env", ())], instance.awaits_objects

    async def fetch(keys):
        answer.return_value = encode(keys)
        await world.capability(UpdatesCapability)._fetcher.sync()
        await asyncio.sleep(1)

    assert seen() == (["old"], False)
    new = await rotate(world, b"okapi-new", 3)
    world.world.homes(world.host.peer)
    world.host.mesh.serve(OBJECT_KEYS, unchecked(answer))
    see(world, world.host, PeerState.ALIVE)
    assert seen() == (["old"], True)
    await fetch(ObjectKeys((*old.keys, (new.keys[0][0], old.keys[0][1]))))
    assert seen() == (["old"], True)
    see(world, world.host, PeerState.DEAD)
    assert seen() == (["old"], False)
    see(world, world.host, PeerState.ALIVE)
    await asyncio.sleep(HOME_PATIENCE_S)
    assert seen() == (["old"], False)
    await fetch(new)
    await asyncio.gather(*world.capability(UpdatesCapability)._fetcher._tasks.values())
    restarted = UpdatedObjects(tmp_path, HOME, world.world.projection, node.local.clock)
    await restarted.sweep()
    assert seen() == seen(restarted) == (["okapi-new"], False)
    (file,) = (tmp_path / FOLDER).iterdir()
    assert b"okapi-new" not in file.read_bytes()
    world.world.forget("Secret", LOGIN)
    assert seen() == ([], False)
    restarted.apply_to({}, [])
    await restarted.sweep()
    assert not file.exists()
