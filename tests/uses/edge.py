"""Three founders, and a small member behind a router and a slow line, which joins by its guide.

The machines are network namespaces without systemd. They run the members' chain, and have production keys.
"""

import asyncio
import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext
from pathlib import Path

from bench.mesh.nat_wires import nat_wires
from bench.mesh.slow_line import LineQuality, SlowLine, slow_line
from tests.organisations.founders import Founders, kill_services
from tests.organisations.operator import Operator
from tests.organisations.organisations import Organisations
from tests.seeds import SEED
from tests.storms.cluster import machines
from veil.host.runtime.machine.mounts import unmount_below

PAGE = "how-to/run-a-node-at-the-edge.md"
ROOT = Path(__file__).parents[2]
LINE = LineQuality(bits_per_s=2e6, round_trip_s=0.2, loss=0.02)

SYSTEMCTL = f"{sys.executable} -P {ROOT / 'tests/year/systemctl.py'}"


class EdgeCluster:
    """``kiosk`` is the small member, and ``line`` leads to it."""

    def __init__(self, founders: Founders, line: SlowLine) -> None:
        self.founders = founders
        self.line = line
        self.clinic, self.lab, self.city, self.kiosk, _ = founders.organisations.operators

    async def found(self) -> None:
        await self.founders.have_machines(self.clinic, self.lab, self.city, self.kiosk)
        await self.founders.found_three(has_tunnel=False)

    async def admit_kiosk(self) -> str:
        """Returns what `veil join` has printed."""
        founders = self.founders
        await self.run(self.kiosk, "ip route replace $(ip route show default) congctl cubic")  # Debian's, which loss slows most
        line = await founders.invites(self.clinic, "kiosk", "1. Invite", page=PAGE)
        joining = founders.types(self.kiosk, "2. Join", "\n\n", page=PAGE, LINE=line)
        await founders.admit(joining, "kiosk", self.clinic, self.lab)
        return await joining.ends()

    async def run_display(self) -> str:
        """Returns the replica's log."""
        (self.clinic.home / "manifests").symlink_to(ROOT / "manifests")
        return await self.clinic.follow(PAGE, "3. Run", timeout_s=900)

    async def run(self, operator: Operator, script: str) -> str:
        typed = await operator.types(script, timeout_s=600)
        assert typed.code == 0, f"{operator.name}$ {script}\n{typed.out}{typed.err}"
        return typed.out

    async def cut_power(self, operator: Operator) -> None:
        """Kills everything on a machine at once. Files keep what was written without a sync."""
        await asyncio.to_thread(kill_services, operator)
        await asyncio.to_thread(operator.machine.cut_power)
        for folder in filter(Path.is_dir, operator.machine.node_directory.glob("*")):
            unmount_below(folder)

    async def switch_on(self, operator: Operator) -> None:
        await operator.machine.start_containerd()
        await self.run(operator, f"{SYSTEMCTL} start {'' if operator is self.kiosk else 'veil-chain'} veil-node")


def line_bytes(operator: Operator) -> int:
    """Returns how much a machine has sent and received, with all headers and repetitions."""
    command = ["ip", "-netns", operator.machine.cable.wire.namespace, "-json", "-statistics", "link", "show", "wire"]
    counters = json.loads(subprocess.check_output(command))[0]["stats64"]
    return int(counters["rx"]["bytes"] + counters["tx"]["bytes"])


@contextmanager
def edge_cluster() -> Iterator[EdgeCluster]:
    """Yields the machines, on which nothing runs yet. The last one is spare."""
    with (
        nat_wires("open", "open", "open", "home") as network,
        machines("abckz", lambda: nullcontext(network)) as cluster,
        slow_line(network.router_of(cluster.machines[3].cable.wire), LINE, SEED) as line,
        closing(Founders(Organisations(cluster, Path(sys.executable).parent))) as founders,
    ):
        yield EdgeCluster(founders, line)
