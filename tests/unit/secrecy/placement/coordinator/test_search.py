"""In a cluster with more nodes than one decision asks, a search asks each node once, and then ends."""

import math
import random
from dataclasses import replace

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.unit.secrecy.placement.coordinator.placing_world import NO_RETRY, PlacingWorld
from tests.unit.secrecy.placement.simulator.doubles import StaticView, Workload, identity_of, node_row, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import SMALL
from veil.model.wire import compatibility
from veil.model.wire.codec import sha256
from veil.model.wire.objects import encode_envelope, read_envelope
from veil.model.wire.steering import place_of
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.waiting.search import NODES_WATCHED_MAX, SLICES_PER_RETRY, RoomSearch, next_slice
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.draws import CandidateDraws
from veil.secrecy.placement.rules.eligibility import find_workload

NODES, PLACES = 40, 8
SLICES = NODES // PLACES


@pytest.fixture
def world_of(monkeypatch):
    use_cheap_signatures(monkeypatch)
    worlds = []

    def make(rooms, replicas, **more):
        worlds.append(PlacingWorld(rooms, replicas, **({"least": compatibility.SLICED_DRAWS.since, "hourly": True} | more)))
        return worlds[-1]

    yield make
    for world in worlds:
        world.close()


def draws_among(nodes, own, *, fewest=8, data=()):
    """The first ``own`` nodes belong to the workload's owner."""
    peers = [sha256(b"%d" % number) for number in range(nodes)]
    view = StaticView([])
    view.node_rows = [
        node_row(number, peer, **({"operator": "0xowner"} if number < own else {})) for number, peer in enumerate(peers)
    ]
    view.least, view.fewest, view.of = compatibility.SLICED_DRAWS.since, fewest, Asker(frozenset({"0xowner"}))
    workload = Workload("web", 3, SMALL, [identity_of(0).peer_id], 1, places=tuple(place_of(peers[number]) for number in data))
    view.add(*workload.rows())
    return peers, CandidateDraws(
        view=view, workload=find_workload(view, workload.id), term=1, able=peers, places=16, replicas=(0, 1, 2)
    )


@pytest.mark.long(in_ci=True)
@settings(max_examples=60, deadline=None)
@given(st.integers(1, 120), st.integers(0, 120), st.integers(1, 15))
def test_the_slices_ask_every_node_and_strangers_together(nodes, own, fewest):
    peers, draws = draws_among(nodes, own, fewest=fewest)
    slices, strangers = draws.slices(), set(peers[own:])
    assert set().union(*slices) == set(peers)
    assert {(len(one), len(set(one))) for one in slices} == {(min(16, nodes),) * 2}
    assert min(len(strangers.intersection(one)) for one in slices) >= min(fewest, len(strangers))
    assert len(slices) <= max(math.ceil(nodes / 16), math.ceil(min(own, nodes) / (16 - min(fewest, len(strangers)))))


def test_a_thousand_nodes_take_63_draws():
    assert len(draws_among(1000, 0)[1].slices()) == 63


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("own", [0, 160, 320])
@pytest.mark.parametrize("every", [3, 10])
def test_a_search_ends_soon_although_nodes_come_and_go(own, every):
    (peers, draws), chance, search, decisions = draws_among(320, own), random.Random(1), RoomSearch(), 0
    away = chance.sample(peers, 4)
    while not search.is_complete:
        if decisions % every == 0:
            away = away[1:] if len(away) > 4 else [*away, chance.choice(peers)]
        among = replace(draws, able=set(peers).difference(away))
        asked, decisions = next_slice(among, search, ()), decisions + 1
        assert asked.draw < decisions <= 30, "seed 1"
        search = replace(search.after_full(among.candidates(asked.draw), asked.sought), draw=asked.draw + 1)


def test_an_owner_puts_its_own_data_s_node_into_each_draw_and_no_stranger():
    peers, draws = draws_among(100, 10, data=(3, 50))
    assert all(peers[3] in one for one in draws.slices())
    assert draws.slices() == draws_among(100, 10, data=(3,))[1].slices()


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("roomy", [5, pytest.param(17, marks=pytest.mark.long), pytest.param(39, marks=pytest.mark.long)])
def test_the_one_node_that_fits_is_found_before_anybody_is_told_otherwise(world_of, roomy):
    world = world_of([int(number == roomy) for number in range(NODES)], 1)
    assert world.placed(20)[roomy] == 1
    assert len(world.decisions) <= SLICES + 1
    assert reasons.NO_NODE_FITS not in world.reasons


@pytest.mark.long
@pytest.mark.parametrize(("least", "asked_all"), [(compatibility.SLICED_DRAWS.since, True), (compatibility.DRAWS.since, False)])
def test_nothing_fits_only_once_every_node_was_asked(world_of, least, asked_all):
    world = world_of([0] * NODES, 1, least=least)
    world.placed(8)
    asked = {peer for opened in world.decisions.values() if opened.optimistic for peer in opened.candidates}
    assert (world.waiting, asked == set(world.peers)) == ({reasons.NO_NODE_FITS}, asked_all)
    assert len(world.decisions) <= SLICES + 1


@pytest.mark.long
def test_a_later_attempt_asks_a_few_slices(world_of):
    world = world_of([0] * NODES, 1, settings=replace(NO_RETRY, backoff_min_s=8.0))
    world.placed(16)
    assert len(world.decisions) == SLICES + 1 + SLICES_PER_RETRY


@pytest.mark.parametrize(("nodes", "is_news"), [(NODES_WATCHED_MAX, True), (NODES_WATCHED_MAX + 2, False)])
def test_a_node_that_goes_is_a_reason_to_try_again_only_in_a_small_cluster(world_of, nodes, is_news):
    world = world_of([0] * 4, 1)
    view, coordinator = world.nodes[0].view, world.nodes[0].core.coordinator
    view.node_rows = [node_row(number, sha256(b"%d" % number)) for number in range(nodes)]
    before = coordinator._circumstances(world.keys[0])
    view.node_rows = view.node_rows[1:]
    assert (coordinator._circumstances(world.keys[0]) != before) == is_news


def with_steering(**steering):
    def alter(node):
        for key, row in node.view.objects.items():
            if row.kind == 2:
                envelope = read_envelope(row.envelope)
                changed = msgspec.structs.replace(envelope, steering=msgspec.structs.replace(envelope.steering, **steering))
                node.view.objects[key] = replace(row, envelope=encode_envelope(changed))
        node.view.of = Asker(free=True)

    return dict.fromkeys(range(NODES), alter)


@pytest.mark.long
@pytest.mark.parametrize(("room", "decisions"), [(1, 1), (0, 2)])
def test_a_replica_with_data_needs_no_search(world_of, room, decisions):
    place = place_of(identity_of(23).peer_id)
    world = world_of([room] * NODES, 1, alter=with_steering(places=(place,)))
    assert (world.placed(5)[23], len(world.decisions)) == (room, decisions)


@pytest.mark.long
def test_a_workload_for_every_node_takes_one_decision_for_each_slice_and_one_for_a_node_that_lacks_it(world_of):
    world = world_of([1] * NODES, NODES, apart=True, alter=with_steering(every_node=True))
    assert (world.placed(20), len(world.decisions)) == ([1] * NODES, SLICES)
    world.run(until_s=60)
    for node in (world.nodes[20], world.nodes[30]):
        (binding,), before = node.journal.bindings.all(), len(world.decisions)
        world.perform(node, node.core.release(binding.key))
        world.run(until_s=world.now - world.began + 20, settled_s=1)
        assert len(world.decisions) == before + 1
