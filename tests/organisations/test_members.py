"""The part of `make test-organisations` that `make test` has time for: machines become members, and one leaves."""

import asyncio
from pathlib import Path

import pytest

from tests.organisations.leftovers import left_behind
from tests.organisations.organisations import UPKEEP, Organisations
from tests.storms.cluster import machines


@pytest.mark.timeout(300)
def test_machines_become_members_by_the_manual_alone(programs: Path) -> None:
    with machines("abc") as cluster:
        asyncio.run(_come_and_go(Organisations(cluster, programs)))
        directory = cluster.directory
    assert not left_behind(directory)


async def _come_and_go(organisations: Organisations) -> None:
    await organisations.have_machines()
    organisations.begin()
    await organisations.deploy()
    a, b, c = organisations.operators
    await organisations.join(a, b, c)

    async def seen_by_b() -> str:
        return (await b.types("veil get nodes")).out

    await organisations.until(seen_by_b, lambda said: said.count("Active") == 3, "each sees all three")
    assert "Leaving" in await c.follow(UPKEEP, "Leave the cluster")
    await c.ends_node()
    await c.frees_guest_disk()
    assert not left_behind(c.home, besides=c.machine.containerd.process)
