"""One of three validators goes away. A planned stop costs no block, and the others notice every other stop within seconds."""

import asyncio
import itertools
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from bench.chain.member_machines import MemberMachine, level, member_machines
from bench.mesh.wires import wires
from tests.members_chain.hosts import log
from tests.storms.cables import Cable
from tests.storms.disk import Disk
from veil.cluster.chain.ports import NodeStatus
from veil.cluster.members_chain.drain import WITHDRAWN, ask_to_withdraw
from veil.cluster.members_chain.history import MembershipHistory
from veil.cluster.members_chain.status import ask_for_block, chain_status
from veil.cluster.members_chain.validator import NO_MAJORITY
from veil.host.runtime.machine.mounts import unmount_below

pytestmark = pytest.mark.timeout(600)


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    (tmp_path / "gamma").mkdir()
    yield Disk(tmp_path / "gamma")
    unmount_below(tmp_path)


@pytest.fixture
async def machines(tmp_path: Path, disk: Disk) -> AsyncIterator[list[MemberMachine]]:
    with wires() as network:
        async with member_machines(tmp_path) as cluster:
            await cluster.three(machines := [await cluster.add(name, network.add()) for name in ("alpha", "beta", "gamma")])
            yield machines


@contextmanager
def within(limit_s: float, what: str) -> Iterator[None]:
    began_s = time.monotonic()
    yield
    log.info("%s: %.1f s", what, taken_s := time.monotonic() - began_s)
    assert taken_s < limit_s, what


async def all_sign(*machines: MemberMachine) -> None:
    for machine in machines:
        await machine.until(lambda status: not status.is_stopped and [one.signs for one in status.validators] == [True] * 3)


async def test_an_idle_chain_rests_and_a_lost_validator_is_noticed(machines: list[MemberMachine]) -> None:
    alpha, beta, gamma = machines

    async def noticed() -> None:
        for machine in (alpha, beta):
            await machine.until(lambda status: status.is_stopped and status.silent == ["gamma"])

    await alpha.until(lambda status: status.age_s > 50)
    status = await chain_status(alpha.directory)
    assert (status.is_stopped, status.silent, status.warnings) == (False, [], ())
    with within(10, "a block on request"):
        await ask_for_block(beta.directory)
        await alpha.until(lambda later: later.height > status.height)

    cable = Cable(gamma.wire)
    cable.cut(alpha.host, beta.host)
    with within(15, "a cut is noticed"):
        await noticed()
        await gamma.until(lambda status: status.is_stopped and status.silent == ["alpha", "beta"])
    await alpha.until(lambda status: status.age_s > 35)
    cable.mend()
    with within(25, "blocks after the cut"):
        await all_sign(*machines)

    await alpha.until(lambda status: status.age_s > 5)
    geth = next(process for process in gamma.processes() if process.name() == "geth")
    geth.suspend()  # its CometBFT stays connected, and cannot vote
    with within(20, "a withheld vote is noticed"):
        writing = asyncio.create_task(alpha.write("waits"))
        await noticed()
    geth.resume()
    await writing

    await alpha.until(lambda status: status.age_s > 5)
    gamma.kill()
    with within(10, "a kill is noticed"):
        await noticed()
    gamma.start()
    with within(60, "blocks after the start"):
        await all_sign(*machines)

    await alpha.chain.sender.send(alpha.chain.registry, alpha.chain.encode("takeTurn", 0))
    await alpha.until(lambda status: status.age_s > 10)
    with within(20, "time moves during a turn"):
        await alpha.until(lambda status: status.age_s < 10)


async def test_a_planned_stop_leaves_a_majority_that_goes_on(machines: list[MemberMachine], disk: Disk) -> None:
    alpha, beta, gamma = machines
    first = (await alpha.geth.block()).number

    with within(25, "a shutdown"):
        await gamma.stop()
    await alpha.write("without-gamma")
    assert (await chain_status(alpha.directory)).withdrawn == ("gamma",)
    gamma.start()
    with within(90, "its return"):
        await all_sign(*machines)

    for machine, answer in ((gamma, WITHDRAWN), (beta, NO_MAJORITY)):
        await machine.chain.set_node_status(machine.identity.peer_id, NodeStatus.CORDONED)
        await machine.until(lambda _, machine=machine, answer=answer: ask_to_withdraw(machine.directory, time.time()) == answer)
    for machine in (beta, gamma):
        await machine.chain.set_node_status(machine.identity.peer_id, NodeStatus.ACTIVE)
    await all_sign(*machines)

    disk.fill(left_bytes=128 << 20)
    await gamma.until(lambda status: len(status.validators) == 2 and status.age_s > 3 and status.warnings)
    disk.fill()
    await alpha.until(lambda status: status.peers == 1)
    await alpha.write("with-a-full-disk")
    disk.free()
    await all_sign(*machines)
    assert "no block follows" not in alpha.log.read_text()

    with within(30, "all stop at once"):
        await asyncio.gather(*(machine.stop() for machine in machines))
    for machine in reversed(machines):
        machine.start()
        await machine.until(lambda status: status.height)
    await all_sign(*machines)
    await alpha.write("after-all-were-off")
    await level(*machines)
    history = MembershipHistory(alpha.files, alpha.files.read_genesis())
    counts = [len(history.after(number).validators) for number in range(first, (await alpha.geth.block()).number + 1)]
    assert [count for count, _ in itertools.groupby(counts)] == [3, *[2, 3] * 4]
