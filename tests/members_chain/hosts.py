"""Four validators, each with a network namespace and a disk of its own, and the checks that hold after any fault."""

import asyncio
import json
import logging
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from bench.chain.member_machines import WORKLOAD, MemberMachine, MemberMachines, level, member_machines
from bench.mesh.wires import Wires, wires
from tests.storms.disk import Disk
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.host.runtime.machine.mounts import unmount_below
from veil.model.wire.objects import object_id

log = logging.getLogger(__name__)
NAMES = ("alpha", "beta", "gamma", "witness")


@dataclass
class Hosts:
    cluster: MemberMachines
    network: Wires
    machines: list[MemberMachine]
    disks: dict[str, Disk]
    written: list[tuple[str, str]] = field(default_factory=list)
    signed_again: set[tuple[object, ...]] = field(default_factory=set)

    async def write(self, machine: MemberMachine, count: int = 1) -> None:
        for _ in range(count):
            name = f"w{len(self.written)}"
            await machine.write(name)
            self.written.append((machine.name, name))

    async def until_it_signs(self, machine: MemberMachine, writer: MemberMachine) -> None:
        """Writes until a new block has the machine's vote."""
        comet = CometClient(writer.files.comet_socket)
        first = (await comet.voting()).at.height

        async def signs() -> bool:
            await self.write(writer)
            height = (await comet.voting()).at.height - 2
            return height > first and comet_id(machine.files.validator().peer_id) in await comet.signers(height)

        await machine.eventually(signs)

    async def check(self, *machines: MemberMachine) -> None:
        """No fork, no object lost, and nothing signed twice: neither in the validators' files nor by CometBFT's evidence."""
        await level(*machines)
        for machine in machines:
            states = await asyncio.gather(*(machine.chain.object_state(WORKLOAD, object_id(*one)) for one in self.written))
            assert all(state.exists for state in states)
        comet = CometClient(machines[0].files.comet_socket)
        for height in range(1, (await comet.voting()).at.height):
            assert not (await comet.call("block", height=str(height)))["block"]["evidence"]["evidence"]
        assert not self.signed_again
        log.info("%d objects are on %d machines", len(self.written), len(machines))

    async def watch_signatures(self) -> None:
        """Notes each new signature for a step that the machine had reached before. Peers would drop one for an old height."""
        reached, seen = {}, set()
        while True:
            for machine in self.machines:
                for path in machine.files.programs.glob("signed-*.json"):
                    with suppress(OSError, ValueError, KeyError):
                        last = json.loads(path.read_bytes())
                        step = (int(last["height"]), last["round"], last["step"])
                        if last["signature"] not in seen and not restored(machine, path, last):
                            if step <= reached.get(path, ()):
                                self.signed_again.add((machine.name, *step))
                            seen.add(last["signature"])
                            reached[path] = max(step, reached.get(path, ()))
            await asyncio.sleep(0.03)


def backup_of(machine: MemberMachine) -> Path:
    return machine.directory.with_suffix(".backup")


def restored(machine: MemberMachine, path: Path, last: object) -> bool:
    copy = backup_of(machine) / path.relative_to(machine.files.root)
    return copy.exists() and json.loads(copy.read_bytes()) == last


def back_up(machine: MemberMachine) -> None:
    """Takes what a snapshot of the running machine's disk would have."""
    for process in (processes := machine.processes()):
        process.suspend()
    shutil.copytree(machine.files.root, backup_of(machine), ignore=shutil.ignore_patterns("*.sock"))
    for process in processes:
        process.resume()


async def restore(machine: MemberMachine) -> None:
    machine.kill()
    await asyncio.sleep(1)  # its programs end with it
    shutil.rmtree(machine.files.root)
    shutil.copytree(backup_of(machine), machine.files.root)


@asynccontextmanager
async def four_hosts(folder: Path) -> AsyncIterator[Hosts]:
    try:
        for name in NAMES:
            (folder / name).mkdir()
        disks = {name: Disk(folder / name) for name in NAMES}
        with wires() as network:
            async with member_machines(folder) as cluster:
                hosts = Hosts(cluster, network, [await cluster.add(name, network.add()) for name in NAMES], disks)
                await cluster.four(hosts.machines)
                await hosts.machines[1].make_namespace()
                log.info("four validators")
                for machine in hosts.machines:
                    await machine.until(lambda _, files=machine.files: len(files.read_peers()) == 3)
                log.info("each knows all others")
                watching = asyncio.create_task(hosts.watch_signatures())
                try:
                    yield hosts
                    assert not watching.done()
                finally:
                    watching.cancel()
    finally:
        unmount_below(folder)
