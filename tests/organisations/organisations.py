"""Organisations that know Veil by its manual, each with a machine of its own.

What they type is taken out of the how-to pages as it stands there. Here is only what a reader does besides: fills in names, sends
files and peer IDs to others, and waits.
"""

import asyncio
import re
import shutil
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from tests.organisations.operator import Operator
from tests.storms.cluster import Cluster
from tests.waiting import until
from veil.cluster.chain.transactions.signer import LocalSigner

REGISTRY, NODE, CEREMONY, UPKEEP = (
    f"how-to/{name}.md" for name in ("run-a-registry", "run-a-node", "hold-a-ceremony", "look-after-a-node")
)
PATIENCE_S = 300.0


class Organisations:
    """The first one administers the registry. ``programs``: the folder with the installed `veil`."""

    def __init__(self, cluster: Cluster, programs: Path) -> None:
        self.cluster = cluster
        self.operators = [Operator(machine, programs) for machine in cluster.machines]
        self.accounts: dict[Operator, str] = {}
        self.peers: dict[Operator, str] = {}
        self._began_s = time.monotonic()

    def begin(self) -> None:
        self._began_s = time.monotonic()

    @property
    def took_s(self) -> float:
        return time.monotonic() - self._began_s

    def say(self, text: str) -> None:
        print(f"{self.took_s:6.1f} {text}", flush=True)

    # before Veil

    async def have_machines(self) -> None:
        """With containerd, and a chain that they reach."""
        self.cluster.chain.start()
        await self.cluster.chain.until_it_answers()
        await asyncio.gather(*(self.give_containerd(one) for one in self.operators))

    async def give_containerd(self, operator: Operator) -> None:
        machine = operator.machine
        await machine.start_containerd()
        daemon, number = machine.containerd, self.cluster.machines.index(machine)
        operator.environment = {  # only because all machines are one here
            "VEIL_CONTAINERD_SOCKET": str(daemon.socket),
            "VEIL_CONTAINERD_SNAPSHOTTER": daemon.snapshotter,
            "VEIL_RUNC_ROOT": str(daemon.runc_root),
            "VEIL_CGROUP_PARENT": daemon.cgroup_parent,
            "VEIL_NETWORK_SUBNET": f"10.78.{number}.0/24",
            "VEIL_CAPACITY_SHARE": f"{1 / len(self.operators):.2f}",
            "VEIL_CAPACITY_DISK_GIB": "4",  # each sets half of it aside for guests
            "VEIL_EVALUATOR_THREADS": "1",
        }

    # by the pages

    async def deploy(self) -> None:
        administrator, signer = self.operators[0], LocalSigner.generate()
        signer.save(administrator.home / "admin.key")
        await self.cluster.chain.fund(signer.address)
        administrator.knows(RPC=self.cluster.chain.url)
        await administrator.follow(REGISTRY, "1. Deploy")
        self.say("the registry is there")

    async def join(self, *operators: Operator) -> None:
        """From a machine with containerd to a member."""
        administrator = self.operators[0]
        await asyncio.gather(*(self._register(one) for one in operators))
        for one in operators:
            administrator.knows(PEER=self.peers[one])
            await administrator.follow(REGISTRY, "2. Approve nodes")
        self.say("the nodes are approved")
        await asyncio.gather(*(self._run(one) for one in operators))

    async def _register(self, one: Operator) -> None:
        if one is not self.operators[0]:
            shutil.copy(self.operators[0].home / "node.env", one.home)
        one.knows(NAME=one.name, ADDRESS=one.machine.cable.wire.address)
        (self.accounts[one],) = re.findall(r"^account: +(0x\w+)", await one.follow(NODE, "1. Make its directory"), re.M)
        await self.cluster.chain.fund(self.accounts[one])
        (self.peers[one],) = set(re.findall(r"12D3KooW\w+", await one.follow(NODE, "2. Register it")))

    async def _run(self, one: Operator) -> None:
        await one.follow(NODE, "3. Run it")
        await one.machine.until_up()
        # it answers before it has read who is a member
        await self.until(lambda: one.follow(NODE, "4. Check it", only=0), lambda said: one.name in said, f"{one.name} runs")
        await one.follow(NODE, "4. Check it", only=1)

    # what others wait for

    async def until(self, ask: Callable[[], Awaitable[str]], well: Callable[[str], object], what: str) -> None:
        async def is_well() -> object:
            return well(await ask())

        await until(is_well, PATIENCE_S, what=what, every_s=1)
        self.say(what)
