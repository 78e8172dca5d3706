"""Members that nobody can simply dial, with real meshd processes behind real firewalls and address translation."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from functools import partial
from itertools import permutations
from pathlib import Path

import pytest

from bench.mesh.nat_wires import Place, lacks, nat_wires
from bench.mesh.wires import Wire
from tests.doubles.mesh.serving import requests_with, unchecked
from tests.waiting import until
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.cluster.mesh.client import LibP2PMesh
from veil.cluster.mesh.listening import Addressing
from veil.cluster.mesh.ports import PeerState
from veil.errors import Unavailable

WHY_NOT = lacks()
pytestmark = [
    pytest.mark.mesh,
    pytest.mark.asyncio,
    pytest.mark.skipif(bool(WHY_NOT), reason=f"no networks with address translation: {WHY_NOT}"),
]

PLACES: tuple[Place, ...] = ("ipv6", "firewall", "home", "cloud")
MEET_S = 60.0
"""How long members may take to find each other, also after the home's router has another address."""


@contextlib.asynccontextmanager
async def members(directory: Path) -> AsyncIterator[tuple[dict[str, LibP2PMesh], Callable[[], None]]]:
    """One in each place. They know from each other what each publishes. And what gives the home's router another address."""
    with nat_wires(*PLACES) as network:
        meshes: dict[str, LibP2PMesh] = {}
        wires: dict[str, Wire] = {}
        started = []
        try:
            for place in PLACES:
                wire = wires[place] = network.add()
                meshes[place] = LibP2PMesh(
                    Identity.generate(),
                    ClusterId(b"c" * 32),
                    requests=requests_with("echo/1"),
                    blobs=directory / place,
                    addressing=Addressing(
                        listen=(f"/ip6/{wire.address}/tcp/4001" if place == "ipv6" else "/ip4/0.0.0.0/tcp/4001",),
                        announce=(f"/ip4/{wire.address}/tcp/4001",) if place == "cloud" else (),
                        local=False,
                    ),
                    preset="lan",
                )
                with wire.inside():
                    starting = asyncio.create_task(meshes[place].start())
                    while meshes[place].pid is None and not starting.done():
                        await asyncio.sleep(0)
                started.append(starting)
            await asyncio.gather(*started)
            for mesh in meshes.values():
                mesh.serve("echo/1", unchecked(echo))
                mesh.allow({other.peer_id: other.published for other in meshes.values()})
            yield meshes, partial(network.move, wires["home"])
        finally:
            await asyncio.gather(*(mesh.close() for mesh in meshes.values()))


async def echo(_: bytes, payload: bytes) -> bytes:
    return payload


def alive(mesh: LibP2PMesh) -> int:
    return sum(member.state is PeerState.ALIVE for member in mesh.members())


async def exchange(mesh: LibP2PMesh, other: LibP2PMesh) -> None:
    """A request and a content, both larger than what one message of the muxer has."""
    payload = mesh.peer_id * 20_000
    assert await mesh.request(other.peer_id, "echo/1", payload, deadline_s=20) == payload
    digest = await mesh.put(payload)
    await mesh.push(digest, other.peer_id, deadline_s=20)
    assert await other.has(digest)


async def test_members_that_few_can_dial_take_part_in_everything(tmp_path):
    async with members(tmp_path) as (meshes, move):
        await until(lambda: not any(alive(mesh) < len(meshes) for mesh in meshes.values()), MEET_S, every_s=0.1)
        await asyncio.gather(*(exchange(mesh, other) for mesh, other in permutations(meshes.values(), 2)))
        await until(lambda: all(mesh.reach().trials for mesh in meshes.values()), MEET_S, every_s=0.1)
        reached = {place: {trial.reached for trial in mesh.reach().trials} for place, mesh in meshes.items()}
        assert reached == {
            "ipv6": {meshes["ipv6"].published},
            "firewall": {()},
            "home": {()},
            "cloud": {meshes["cloud"].published, ()},  # a machine with IPv6 alone does not reach it
        }
        move()
        await asyncio.gather(*(is_back(meshes["home"], meshes[place]) for place in ("ipv6", "firewall", "cloud")))


async def is_back(mesh: LibP2PMesh, other: LibP2PMesh) -> None:
    """Neither was told that their connection is gone."""
    for asking, asked in ((mesh, other), (other, mesh)):
        async with asyncio.timeout(MEET_S):
            while True:
                with contextlib.suppress(Unavailable):
                    await asking.request(asked.peer_id, "echo/1", b"", deadline_s=1)
                    break
