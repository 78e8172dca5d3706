"""A neighbour that is killed and started again, on a machine that is too busy to keep deadlines."""

import itertools
import random
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest
import trio

from tests.integration.mesh import sites
from tests.seeds import SEED
from veil.base.identity import Identity
from veil.base.settings.groups import MeshLimits
from veil.cluster.mesh.meshd.host import _id_of
from veil.errors import VeilError

pytestmark = pytest.mark.mesh

RESTARTS = 6
EXCHANGES = 40
"""Between two restarts."""

DEADLINES_S = (0.002, 0.02, 0.1, 1.0)
STALL_MAX_S = 0.05
ENOUGH_S = 30.0


class Neighbour:
    """A node that can be killed: it comes back with its identity, its contents and its port."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._identity = Identity.generate()
        self._listen = sites.LISTEN

    @asynccontextmanager
    async def alive(self, *others: sites.Site) -> AsyncIterator[sites.Site]:
        site = sites.Site(self._directory, MeshLimits(), self._identity)
        async with site.host.run(self._listen), trio.open_nursery() as site.nursery:
            self._listen = site.host.addresses()
            site.register(*others)
            for other in others:
                other.register(site, *(one for one in others if one is not other))
            yield site
            for connection in site.host._network.get_connections():
                await connection.muxed_conn.secured_conn.close()  # as the kernel does, without a word
            site.nursery.cancel_scope.cancel()


async def exchange(site: sites.Site, other: sites.Site, content: bytes, deadline_s: float) -> None:
    """A request, a content that is pushed, and another that is fetched."""
    assert (await site.exchange.ask(other.peer, "echo/1", content, deadline_s)).sealed == content
    await site.transfer.push(site.store.put(content), other.peer, deadline_s)
    await site.transfer.fetch(other.store.put(content[::-1]), [other.peer], deadline_s)


async def hurry(nodes: Sequence[sites.Site], rng: random.Random) -> None:
    """More than the machine can do in time."""

    async def one(site: sites.Site, other: sites.Site) -> None:
        with suppress(VeilError):
            await exchange(site, other, rng.randbytes(rng.choice((10, 100_000))), rng.choice(DEADLINES_S))

    async with trio.open_nursery() as nursery:
        for _ in range(EXCHANGES):
            nursery.start_soon(one, *rng.sample(nodes, 2))
            await trio.sleep(0)
            if rng.random() < 0.2:
                time.sleep(rng.random() * STALL_MAX_S)  # other programs have the processor


def left(site: sites.Site, other: sites.Site) -> dict[str, int]:
    """What ``site`` and ``other`` hold for exchanges that ``site`` began, beyond the streams that it keeps for the next ones."""
    idle = sum(len(pool._idle[other.peer]) for pool in site.pools)
    muxers = [connection.muxed_conn for connection in site.host._network.get_connections(_id_of(other.peer))]
    return {
        "places": sum(one.stream_backlog_limit - one.stream_backlog_semaphore.value for one in muxers) - idle,
        "streams": sum(stream.is_initiator for one in muxers for stream in one.streams.values()) - idle,
        "turns": sum(pool._limits[other.peer].borrowed_tokens for pool in site.pools),
        "served": other.exchange._served[site.peer] + other.transfer._served[site.peer] - idle,
        "held": other.exchange._held[site.peer],
    }


def test_a_neighbour_that_starts_again_is_reached_at_once_and_nothing_is_left_of_its_last_life(tmp_path):
    print(f"SEED={SEED}")
    rng = random.Random(SEED)
    neighbour = Neighbour(tmp_path / "neighbour")

    async def scenario():
        async with sites.sites(tmp_path, 2) as (a, b):
            for _ in range(RESTARTS):
                async with neighbour.alive(a, b) as c:
                    for site, other in itertools.permutations((a, b, c), 2):
                        await exchange(site, other, rng.randbytes(1000), ENOUGH_S)
                    await hurry((a, b, c), rng)
                    for site, other in itertools.permutations((a, b, c), 2):
                        await sites.until(lambda site=site, other=other: not any(left(site, other).values()))
                await hurry((a, b), rng)

    sites.play(scenario, pauses_count=True)
