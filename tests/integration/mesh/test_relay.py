"""Peers that do not know where the other is, and a neighbour who is connected to both: in one process, over real sockets."""

import random
from contextlib import asynccontextmanager
from typing import Any

import pytest
import trio

from tests.integration.mesh import sites
from veil.base.identity import Identity
from veil.cluster.mesh.meshd import relay
from veil.cluster.mesh.meshd.host import _id_of
from veil.cluster.mesh.meshd.relay import Relay
from veil.cluster.mesh.messages import BRING_PROTOCOL, Bring, RelayAnswer
from veil.errors import MeshUnavailable

pytestmark = pytest.mark.mesh


@asynccontextmanager
async def neighbours(tmp_path, a_knows=False, b_knows=False):
    """``a`` and ``b`` are registered with each other, without an address unless they know it; both are connected to ``r``."""
    async with sites.sites(tmp_path, 3) as (a, b, r):
        for site in (a, b, r):
            site.links.bring = Relay(site.host, random.Random(1), site.links.dial).bring
            site.registered = {other.peer for other in (a, b, r) if other is not site}
        there = {site.peer: tuple(site.host.addresses()) for site in (a, b, r)}
        r.links.set_peers({a.peer: there[a.peer], b.peer: there[b.peer]}, r.nursery)
        await sites.until(lambda: r.host.connected(a.peer) and r.host.connected(b.peer))
        a.links.set_peers({r.peer: there[r.peer], b.peer: there[b.peer] if a_knows else ()}, a.nursery)
        b.links.set_peers({r.peer: there[r.peer], a.peer: there[a.peer] if b_knows else ()}, b.nursery)
        yield a, b, r


def test_who_can_dial_does_and_nothing_goes_over_the_neighbour(tmp_path):
    async def scenario():
        async with neighbours(tmp_path, b_knows=True) as (a, b, _):
            await a.links.connect(b.peer)
            assert b.peer in a.host.neighbours()
            await sites.until(lambda: a.peer in b.host.neighbours())

    sites.play(scenario)


def test_who_cannot_be_dialled_at_all_is_reached_over_the_neighbour(tmp_path):
    async def scenario():
        async with neighbours(tmp_path) as (a, b, r):
            await a.links.connect(b.peer)
            assert b.peer not in a.host.neighbours(), "who is reached over another is no neighbour to ask"
            assert (await a.exchange.ask(b.peer, "echo/1", b"x" * 3_000_000, 20)).sealed == b"x" * 3_000_000
            assert (await b.exchange.ask(a.peer, "echo/1", b"y", 20)).sealed == b"y"
            await r.host.cut_off(a.peer)
            await sites.until(lambda: not a.host.connected(b.peer) and not b.host.connected(a.peer))

    sites.play(scenario)


def test_a_peer_whose_address_comes_late_needs_the_neighbour_no_longer(tmp_path):
    """A new member is registered before it has published where it is."""

    async def scenario():
        async with neighbours(tmp_path) as (a, b, r):
            await a.exchange.ask(b.peer, "echo/1", b"x", 20)
            assert a.host.is_relayed(b.peer)
            a.register(b, r)
            await sites.until(lambda: not a.host.is_relayed(b.peer) and not b.host.is_relayed(a.peer))
            for one, other in ((a, b), (b, a)):
                assert (await one.exchange.ask(other.peer, "echo/1", b"y", 20)).sealed == b"y"
                assert not any(wire.is_relayed for wire in one.pools[0]._idle[other.peer])

    sites.play(scenario)


def test_a_circuit_goes_over_a_neighbour_with_two_connections(tmp_path):
    """Peers that dial each other at once have two, and each may hold another for the newer one."""

    async def scenario():
        async with sites.sites(tmp_path, 3) as (a, b, r):
            relays = {site: Relay(site.host, random.Random(1), site.links.dial) for site in (a, b, r)}
            for site in (a, b, r):
                site.registered = {other.peer for other in (a, b, r) if other is not site}
            for other in (a, a, b):
                await r.host.dial(other.peer, *other.host.addresses())
            await sites.until(lambda: len(connections(a, r)) == 2 and len(connections(b, r)) == 1)
            connections(r, a).reverse()
            await relays[a].bring(b.peer)
            assert (await a.exchange.ask(b.peer, "echo/1", b"x", 20)).sealed == b"x"

    sites.play(scenario)


def connections(site: sites.Site, other: sites.Site) -> list[Any]:
    """libp2p's own list."""
    found: list[Any] = site.host._network.connections.get(_id_of(other.peer), [])
    return found


def test_what_a_neighbour_answers_is_not_lost_when_it_is_read_late(tmp_path):
    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, r):
            Relay(r.host, random.Random(1), r.links.dial)
            wire = await a.host.open(r.peer, BRING_PROTOCOL)
            await wire.write(Bring(peer=Identity.generate().peer_id))
            (stream,) = connections(a, r)[0].muxed_conn.streams.values()
            await sites.until(lambda: stream.recv_closed or stream.closed)
            assert (await wire.read_head(RelayAnswer)).kind == "none"

    sites.play(scenario)


@pytest.mark.parametrize("why", ["struck off", "no room", "asked too often", "away"])
def test_whom_a_neighbour_does_not_bring(tmp_path, monkeypatch, why):
    async def scenario():
        async with sites.sites(tmp_path, 3) as (a, b, r):
            relays = {site: Relay(site.host, random.Random(1), site.links.dial) for site in (a, b, r)}
            a.register(r)
            b.register(r)
            r.register(*([a] if why == "away" else [a, b]))
            await sites.until(lambda: r.host.connected(a.peer) and (why == "away" or r.host.connected(b.peer)))
            a.registered.add(b.peer)
            if why != "struck off":
                b.registered.add(a.peer)
            with pytest.raises(MeshUnavailable, match="no neighbour"), trio.fail_after(20):
                await relays[a].bring(b.peer)
            assert not b.host.connected(a.peer)

    if why == "no room":
        monkeypatch.setattr(relay, "CIRCUITS_PER_PEER_MAX", 0)
    if why == "asked too often":
        monkeypatch.setattr(relay, "ASKED_BURST", 0)
        monkeypatch.setattr(relay, "ASKED_PER_S", 0.001)
    sites.play(scenario)
