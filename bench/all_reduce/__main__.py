"""Measures gloo's all-reduce between replicas on two nodes, and between the two machines directly. Needs root.

The nodes are network namespaces with their real links, rules and carriers, as in :mod:`bench.services`, and each sends at most
``--mbit``. The two ways take turns, so that other load meets both. One machine does the work of two here: where its processors
are short, Veil's figure falls and the direct one does not.
"""

import argparse
import asyncio
import json
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path

from bench.mesh.wires import Wire, wires
from bench.services import CLUSTER, DOOR, NAMESPACE, Node, attached, cpu_s, processes, swallow, wait_for
from veil.base.settings.values import USUAL_POD_NETWORK
from veil.host.services.pod_addresses import block_at
from veil.host.services.state import ServiceAddress, Space
from veil.host.services.tickets import issue_ticket
from veil.model.wire.codec import encode
from veil.model.wire.objects import namespace_id

RANK = Path(__file__).with_name("rank.py")
DDP_BUCKET_MIB = 25
"""DistributedDataParallel reduces gradients in pieces of this size by default."""


@dataclass(frozen=True, kw_only=True)
class Speeds:
    """Medians of all pairs. A speed is the tensor's size over the time: each of two ranks sends that much."""

    veil_mb_per_s: float
    direct_mb_per_s: float
    ratio: float
    ratio_quartiles: tuple[float, float]
    carriers_cpu_s_per_gb: float
    """Of both nodes together, for each GB that either sends."""
    load_before: float
    load_after: float


def connect(nodes: Sequence[Node]) -> None:
    """Tells each node which Pod addresses the other has, as a home node does."""
    home, space = nodes[0].identity, namespace_id(NAMESPACE)
    blocks: dict[str, bytes] = {
        str(block_at(USUAL_POD_NETWORK, block)): node.identity.peer_id for block, node in enumerate(nodes)
    }
    for node in nodes:
        ticket = encode(issue_ticket(home, CLUSTER, space, node.identity.peer_id, time.time()))
        node.supervisor.learn(
            cluster=CLUSTER,
            members=[member.identity.peer_id for member in nodes],
            spaces=[Space(name=NAMESPACE, id=space, homes=(home.peer_id,), ticket=ticket, open=True, blocks=blocks)],
            services=[],
            peer_addresses=[ServiceAddress(peer=peer.identity.peer_id, hosts=(peer.wire.address,), port=DOOR) for peer in nodes],
        )


def pod_address(node: Node) -> str:
    with node.instance.inside():
        shown = subprocess.run(["ip", "-4", "-json", "address", "show", "eth0"], check=True, capture_output=True).stdout
    return str(json.loads(shown)[0]["addr_info"][0]["local"])


@contextmanager
def ranks_at(ends: Sequence[Wire], interface: str, store: Path, options: argparse.Namespace) -> Iterator[Callable[[], float]]:
    """Starts a rank at each end. Yields what makes them reduce once, and returns the seconds of the slower."""
    environment = os.environ | {"GLOO_SOCKET_IFNAME": interface, "OMP_NUM_THREADS": "1"}
    ranks: list[subprocess.Popen[bytes]] = []

    def reduce() -> float:
        for rank in ranks:
            assert rank.stdin is not None
            rank.stdin.write(b"\n")
        lines = [rank.stdout.readline() if rank.stdout else b"" for rank in ranks]
        if not all(lines):
            raise SystemExit("a rank has ended: see its error above")
        return max(map(float, lines))

    try:
        for number, end in enumerate(ends):
            command = [options.python, "-P", str(RANK), str(store), str(number), str(options.mib << 20)]
            with end.inside():
                ranks.append(subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment))
        yield reduce
    finally:
        for rank in ranks:
            rank.kill()
            rank.communicate()


def measure(nodes: Sequence[Node], directory: Path, options: argparse.Namespace) -> Speeds:
    load_before, size_mb = os.getloadavg()[0], (options.mib << 20) / 1e6
    with ExitStack() as stack:
        carriers = stack.enter_context(processes(nodes))
        swallow(nodes[1].instance)
        wait_for(nodes[0].instance, pod_address(nodes[1]))
        by_veil = stack.enter_context(ranks_at([node.instance for node in nodes], "eth0", directory / "veil", options))
        directly = stack.enter_context(ranks_at([node.wire for node in nodes], "wire", directory / "direct", options))
        for warm_up in (by_veil, directly):
            warm_up()
        before_s = cpu_s(carriers)
        pairs = [(by_veil(), directly()) for _ in range(options.pairs)]
        carried_s = cpu_s(carriers) - before_s
    low, ratio, high = statistics.quantiles((direct_s / veil_s for veil_s, direct_s in pairs), method="inclusive")
    return Speeds(
        veil_mb_per_s=round(size_mb / statistics.median(veil_s for veil_s, _ in pairs), 1),
        direct_mb_per_s=round(size_mb / statistics.median(direct_s for _, direct_s in pairs), 1),
        ratio=round(ratio, 2),
        ratio_quartiles=(round(low, 2), round(high, 2)),
        carriers_cpu_s_per_gb=round(carried_s / (2 * size_mb * options.pairs) * 1000, 1),
        load_before=round(load_before, 1),
        load_after=round(os.getloadavg()[0], 1),
    )


async def run(directory: Path, ends: Sequence[Wire], options: argparse.Namespace) -> Speeds:
    nodes = [Node(directory / f"node-{block}", wire, f"rank-{block}", block) for block, wire in enumerate(ends)]
    for wire in ends:
        wire.limit(options.mbit)
    async with attached(nodes):
        connect(nodes)
        return measure(nodes, directory, options)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--python", required=True, help="a Python that has PyTorch")
    parser.add_argument("--mib", type=int, default=DDP_BUCKET_MIB, help="the tensor's size")
    parser.add_argument("--mbit", type=int, default=1000, help="what each node may send in a second")
    parser.add_argument("--pairs", type=int, default=40)
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    if options.pairs < 2 or min(options.mib, options.mbit) < 1:
        parser.error("--pairs must be at least 2, and --mib and --mbit at least 1")
    with tempfile.TemporaryDirectory() as directory, wires() as made:
        speeds = asdict(asyncio.run(run(Path(directory), [made.add(), made.add()], options)))
    print(json.dumps(speeds) if options.json else "\n".join(f"{name}: {value}" for name, value in speeds.items()))


if __name__ == "__main__":
    main()
