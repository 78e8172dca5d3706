"""One of four validators fails in each way while a member writes. SEED picks the order, the machines and the moments."""

import asyncio
import random
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from bench.chain.member_machines import MemberMachine
from tests.members_chain.hosts import Hosts, back_up, four_hosts, log, restore
from tests.seeds import SEED
from tests.storms.cables import Cable


async def killed(hosts: Hosts, victim: MemberMachine, dice: random.Random) -> AsyncIterator[None]:
    victim.kill()
    yield
    victim.start()


async def one_program_killed(hosts: Hosts, victim: MemberMachine, dice: random.Random) -> AsyncIterator[None]:
    dice.choice(sorted(victim.processes()[1:], key=lambda one: one.name())).kill()
    yield


async def cut_off(hosts: Hosts, victim: MemberMachine, dice: random.Random) -> AsyncIterator[None]:
    cable = Cable(victim.wire)
    cable.cut()
    yield
    cable.mend()


async def out_of_disk(hosts: Hosts, victim: MemberMachine, dice: random.Random) -> AsyncIterator[None]:
    filler = victim.directory / "filler"
    hosts.disks[victim.name].fill()
    with pytest.raises(OSError, match="No space"):
        filler.write_bytes(bytes(16 << 20))
    yield
    hosts.disks[victim.name].free()


async def restored(hosts: Hosts, victim: MemberMachine, dice: random.Random) -> AsyncIterator[None]:
    await restore(victim)
    victim.start()
    yield


async def restored_without_data(hosts: Hosts, victim: MemberMachine, dice: random.Random) -> AsyncIterator[None]:
    await restore(victim)
    shutil.rmtree(victim.files.root / "data")
    victim.start()
    yield


@pytest.mark.timeout(360)
async def test_four_validators_bear_each_fault(tmp_path: Path) -> None:
    dice = random.Random(SEED)
    async with four_hosts(tmp_path) as hosts:
        for machine in hosts.machines:
            back_up(machine)
        for fault in dice.sample([killed, one_program_killed, cut_off, out_of_disk, restored, restored_without_data], 6):
            victim = dice.choice(hosts.machines)
            writer = next(one for one in hosts.machines if one is not victim)
            log.info("SEED=%d: %s, %s", SEED, victim.name, fault.__name__)
            writing = asyncio.create_task(hosts.write(writer, 4))
            await asyncio.sleep(dice.uniform(0, 2))
            async with asynccontextmanager(fault)(hosts, victim, dice):
                await writing
            await hosts.until_it_signs(victim, writer)
        await hosts.check(*hosts.machines)
