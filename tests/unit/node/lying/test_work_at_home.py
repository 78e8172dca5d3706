"""All other organisations collude, and get no template, Secret or demand of a workload that lists only its owner."""

from unittest.mock import AsyncMock

import pytest

from tests.doubles.mesh.serving import unchecked
from tests.unit.node.lying.among_liars import HOME, HOST
from tests.unit.node.lying.changes import rotate, see
from tests.unit.node.lying.collusion import (
    CHANGED_WORD,
    EVERYTHING,
    FIRST_WORD,
    RECORDS,
    Collusion,
    ask_home_node,
    key_shares_sent_to,
    make_demands,
    renew_keys,
    write_records,
)
from tests.unit.node.lying.false_claims import all_lies
from tests.unit.secrecy.access.whole_node import OWNER
from veil.base.identity import Identity
from veil.cluster.mesh.ports import PeerState
from veil.model.wire.compatibility import WORK_AT_HOME
from veil.model.wire.placement.endorsements import Endorsements
from veil.model.wire.sealed import home_key
from veil.node.updates import giving
from veil.node.updates.capability import UpdatesCapability
from veil.secrecy.access.access import Access
from veil.secrecy.fhe.sharing import join_secret
from veil.secrecy.placement.committee import content_keys
from veil.secrecy.placement.gate.claims import ReplicaClaim
from veil.secrecy.placement.log import bindings, takeovers

pytestmark = pytest.mark.looptime


async def begin(world):
    """Returns a second machine of the owner, once the node has listened for long enough."""
    second = world._register(len(world.machines), OWNER)
    await world.node.writers.membership.sync()
    second.mesh.allow({HOME.peer_id: ()})
    second.mesh.serve("round/1", unchecked(AsyncMock(return_value=b"")))
    await second.mesh.start()
    world.local.view.finality = lambda level: world.world.block  # a template's key waits for that
    world.set_policy(WORK_AT_HOME.since, has_channel=False)
    await rotate(world, FIRST_WORD, 2)
    await world.turn()
    await world.turn(world.local.settings.lease_s)
    return second


async def gains(world, *listed):
    """The owner writes the workload and changes its Secret, and the keys are renewed. Each organisation tries each lie."""
    await begin(world)
    collusion = Collusion(world)
    envelope = await write_records(world, *listed)
    await rotate(world, CHANGED_WORD, 3)
    await renew_keys(world)
    for machine in (world.member, world.liars[0]):
        see(world, machine, PeerState.ALIVE)
    await world.capability(UpdatesCapability)._giver.sync_deposits()
    for machine in (world.host, world.member, world.liars[0]):
        leaf = world.leaf(machine, RECORDS)
        claim = ReplicaClaim(world.append(leaf), Endorsements(signatures=world.signatures(leaf, collusion.machines)))
        await ask_home_node(world, machine)
        await ask_home_node(world, machine, claim.bound)
        for protocol, messages in all_lies(world, machine, claim).items():
            for message in messages:
                await world.send(machine, protocol, message)
        await world.turn()
    return collusion.gains(await world.node.state.contents.resources(envelope))


async def test_they_get_nothing_of_a_workload_that_lists_only_its_owner(world):
    assert await gains(world, OWNER) == set()


async def test_they_get_all_of_a_workload_that_lists_a_partner(world):
    assert await gains(world, OWNER, HOST) == EVERYTHING


@pytest.mark.parametrize(
    ("owner", "defence", "gained"),
    [
        (Access, "keeps_at_home", EVERYTHING),
        (Access, "withholds_shares", EVERYTHING - {"changed Secret"}),
        (giving.KeyGiver, "_is_kept_at_home", {"changed Secret"}),
    ],
    ids=["sealed with shares", "shares in a demand", "a deposit"],
)
async def test_the_pool_shows_each_defence_that_is_missing(world, monkeypatch, owner, defence, gained):
    monkeypatch.setattr(owner, defence, lambda *_: False)
    assert await gains(world, OWNER) == gained


async def test_the_pool_shows_a_home_node_that_gives_keys_to_any_node(world, monkeypatch):
    monkeypatch.setattr(content_keys, "own_nodes", lambda view, workload: view.nodes().members)
    monkeypatch.setattr(content_keys, "is_among", lambda node, organisations: True)
    monkeypatch.setattr(bindings, "_is_admissible", lambda local, bound: True)
    monkeypatch.setattr(takeovers, "check_own_node", lambda *_: None)
    assert await gains(world, OWNER) == {"template", "resources", "Secret"}


async def test_keys_are_deposited_as_soon_as_a_demand_has_brought_the_shares(world):
    await begin(world)
    collusion, giver = Collusion(world), world.capability(UpdatesCapability)._giver
    world.set_list(OWNER)
    await write_records(world)
    await rotate(world, CHANGED_WORD, 3)
    world.set_list(OWNER, HOST)
    for machine in (world.member, world.liars[0]):
        see(world, machine, PeerState.ALIVE)
    await giver.sync_deposits()
    assert not collusion.deposits()
    await make_demands(world)
    await giver.sync_deposits()
    assert len(collusion.deposits()) == 2


async def test_a_newly_named_home_node_gives_the_key_once_it_has_adopted_it(world):
    second, former_home, contents = await begin(world), Identity.generate(), world.node.state.contents
    envelope = await write_records(world, OWNER, home=former_home.peer_id)
    await ask_home_node(world, second)
    assert not key_shares_sent_to(world, [second])
    key = home_key(await contents.sealed_part(envelope, envelope.resources), former_home, b"")
    await contents.adopt(envelope, envelope.resources, key)
    await ask_home_node(world, second)
    (given,) = key_shares_sent_to(world, [second])
    assert join_secret({given.member: given.share}) == key.reveal()
