"""A shard has another coordinator in each term. What a dead node ran is replaced as fast on a chain of any pace."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import NoFaults
from tests.unit.secrecy.placement.simulator.world import World
from veil.model.store import terms
from veil.model.store.terms import TERM_BLOCKS
from veil.secrecy.placement import reasons
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import LAN, SILENT_LEASES

pytestmark = pytest.mark.simulation

SETTINGS = replace(LAN, tick_s=0.8, finality="latest", cover_tick_s=0.0)
ROUNDS_S = 12.0
"""For what follows the lease: a stand-in's turn, and two rounds, where a workload's replicas were on two nodes."""


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def most_s(block_s):
    """An append waits for a block, and its winners for another."""
    return SETTINGS.lease_s + ROUNDS_S + 2 * block_s


def replaced_after_s(seed, block_s, spoil=lambda node: None, *, kind=World, hourly=False, sealed=None):
    """How long the replicas of a node that dies are without another one. It dies at any moment of a term, after ``spoil``."""
    some = {"faults": NoFaults(), "quiet_at": 0, "settings": SETTINGS, "hourly": hourly, "sealed": sealed}
    world = kind(seed, nodes=6, replicas=(3, 3), block_s=block_s, **some)
    world.run(until_s=300, settled_s=1)

    def run_for(seconds):
        world.run(until_s=world.now - world.began + seconds, settled_s=1e9, must_settle=False)

    run_for(world.dice.random() * (terms.TERM_S if hourly else min(30, TERM_BLOCKS * block_s)))
    for node in world.nodes:
        spoil(node)
    died_s, dead = world.now, max(world.nodes, key=lambda node: len(node.live()))
    assert dead.live()
    world.kill(dead, until_s=1e9)
    while world.now - died_s <= most_s(block_s) and not all(world.holders(key) for key in world.keys):
        run_for(0.5)
    return world.now - died_s


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("block_s", [0.1, 0.25, 2.0, 12.0])
def test_a_dead_node_s_replicas_are_replaced_as_fast_whatever_the_chain(block_s):
    assert max(replaced_after_s(seed, block_s) for seed in range(2)) < most_s(block_s)


def only_listens(node):
    """Asks nobody what they hold, as the released version does."""
    node.core.coordinator.shards.call_roll = lambda shards: []


@pytest.mark.long(in_ci=True)
def test_on_a_fast_chain_a_coordinator_that_only_listens_is_found_out():
    assert any(replaced_after_s(seed, 0.1, only_listens, sealed=False) > most_s(0.1) for seed in range(6))


class Still(World):
    """Its chain makes a block only for a transaction."""

    def mine(self):
        if self.chain.pending:
            super().mine()
        else:
            self.after(self.block_s, self.mine)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("kind", [World, Still])
def test_neither_the_end_of_an_hour_nor_a_chain_that_stood_still_holds_it_up(kind, monkeypatch):
    """Without empty blocks an append can be the first block of an hour that has other coordinators: then the next one counts."""
    monkeypatch.setattr(terms, "TERM_S", 20)
    assert max(replaced_after_s(seed, 1.0, kind=kind, hourly=True) for seed in range(5)) < most_s(1.0)


@pytest.mark.long
def test_nobody_who_coordinated_earlier_calls_a_node_lost_of_which_it_hears_no_more(monkeypatch):
    term_s = int((SILENT_LEASES + 1) * SETTINGS.lease_s)
    monkeypatch.setattr(terms, "TERM_S", term_s)
    world = World(1, nodes=6, replicas=(3, 3), faults=NoFaults(), quiet_at=0, settings=SETTINGS, hourly=True)
    world.run(until_s=300, settled_s=1)
    world.run(until_s=world.now - world.began + 3 * term_s, settled_s=1e9, must_settle=False)
    assert all(world.holders(key) for key in world.keys)
    assert not [node.number for node in world.nodes if reasons.NODE_LOST in node.reports.history]


def test_what_a_node_had_retired_is_shown_there_once_another_coordinator_has_placed_it_again():
    world = World(1, nodes=4, replicas=(3,), faults=NoFaults(), quiet_at=0, settings=SETTINGS, hourly=True)
    world.run(until_s=300, settled_s=1)
    key = world.keys[0]
    stand_ins = [
        node
        for node in world.nodes
        if node.core.leases.get(key) is not None and not node.core.coordinator.shards.is_acting(shard_of(key.object_id))
    ]
    for node in stand_ins:
        node.core.leases.retire(key)
        node.core.leases.note_gone(key)
        node.reports.shown.clear()
    world.run(until_s=world.now - world.began + 2 * SETTINGS.renew_s, settled_s=1e9, must_settle=False)
    assert stand_ins
    assert all((key.object_id, key.generation, key.replica) in node.reports.shown for node in stand_ins)
