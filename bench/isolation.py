"""Whether anything slips through while the firewall's rules change, and how long many rules take: ``make bench-isolation``.

One node in a network namespace, with three Instances. Programs in them connect without a pause to whom they must not reach: a
server of the node's network, another namespace's Instance, and one of their own namespace that a NetworkPolicy keeps from them.
Meanwhile the rules are others every 100 ms. Needs root, nftables and the CNI plugins.

On two shared cores, none of 100,089 forbidden connections passes while the rules change 49 times. The rules of 1,000 Instances
load in 40 ms.
"""

import argparse
import asyncio
import json
import multiprocessing
import random
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass, replace
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any, NamedTuple

from bench.mesh.wires import Wire, wires
from veil.host.agent.network.firewall import Attached, rules
from veil.host.agent.network.networks import networks_in
from veil.host.agent.plan.network_spec import Network
from veil.host.services.policies import FREE, Policies
from veil.model.wire.network_policies import NamespacePolicies, PolicyRule, PortRange, ReadPolicy, RuledWorkload

SUBNET, MANY = IPv4Network("10.88.0.0/24"), IPv4Network("10.88.0.0/16")
PLUGINS = Path("/usr/lib/cni")
PORT = 80
PERIOD_S = 0.1
ANSWER_S = 0.25
"""How long a connection is waited for that nobody refuses."""

INSTANCES, NAMESPACES, WORKLOADS, LOADS = 1000, 50, 5, 9


@dataclass(frozen=True, kw_only=True)
class Found:
    """``missed`` are allowed connections that were refused or took over ANSWER_S. Loading is that of INSTANCES in NAMESPACES,
    without NetworkPolicies and with two in each; medians."""

    forbidden: int
    got_through: int
    allowed: int
    missed: int
    changes: int
    seconds: float
    load_ms: float = 0.0
    load_narrowed_ms: float = 0.0


def policies(names: Sequence[str], port: int) -> Policies:
    """Only the first may connect to the second, at PORT and ``port``; nobody to anybody else."""
    ports = tuple(PortRange(protocol="TCP", first=one, last=one) for one in (PORT, port))
    first = PolicyRule(selected=None, anybody=False, workloads=(names[0],), networks=(), ports=ports, resolves=False)
    read = ReadPolicy(selected=None, ingress=(), egress=None), ReadPolicy(selected=(names[1],), ingress=(first,), egress=None)
    return Policies(NamespacePolicies(workloads=tuple(RuledWorkload(name=name, peers=()) for name in names), policies=read))


# what slips through


class Tried(NamedTuple):
    """Connections, and how many of them somebody took."""

    made: int
    reached: int


def together(tried: Iterable[Tried]) -> Tried:
    return Tried(*map(sum, zip(*tried, strict=True)))


class Hammer:
    """A process that connects to one address again and again."""

    def __init__(self, end: Wire, address: str) -> None:
        method = multiprocessing.get_context("spawn")
        self._counts: Any = method.RawArray("q", 2)
        self._process = method.Process(target=_hammer, args=(end.namespace, address, self._counts), daemon=True)
        self._process.start()

    def look(self) -> Tried:
        missed, reached = self._counts
        return Tried(missed + reached, reached)

    def end(self) -> None:
        self._process.terminate()
        self._process.join()


def _hammer(namespace: str, address: str, counts: Any) -> None:
    with Wire(namespace, "").inside():
        while True:
            with socket.socket() as asking:
                asking.settimeout(ANSWER_S)
                try:
                    asking.connect((address, PORT))
                except OSError:
                    counts[0] += 1
                else:
                    counts[1] += 1


@contextmanager
def answering(at: Wire) -> Iterator[None]:
    """Take each connection and end it."""
    with at.inside():
        listener = socket.create_server(("0.0.0.0", PORT), backlog=1024)

    def run() -> None:
        while True:
            try:
                listener.accept()[0].close()
            except OSError:
                return

    threading.Thread(target=run, daemon=True).start()
    try:
        yield
    finally:
        listener.shutdown(socket.SHUT_RDWR)
        listener.close()


async def slipping(directory: Path, node: Wire, server: Wire, wanted: int, seed: int) -> Found:
    """At least ``wanted`` forbidden connections, beside some that are allowed. The thread is on the node."""
    chance, known = random.Random(seed), {"a": policies(("web", "db"), 81)}
    networks = networks_in(directory, subnet=SUBNET, plugins=PLUGINS, policies=lambda namespace: known.get(namespace, FREE))
    ends: dict[str, tuple[Wire, str]] = {}
    try:
        for namespace, workload in (("a", "web"), ("a", "db"), ("b", "other")):
            home = networks.home(workload)
            names = (f"{workload}-1-0", workload)
            await networks.prepare(Network(home=home, namespace=namespace, names=names, listens=(PORT,)))
            ends[workload] = Wire(str(home / "netns"), ""), json.loads((home / "network.json").read_text())["address"]
        (web, web_at), (db, db_at), (other, other_at) = ends.values()
        with ExitStack() as stack:
            for one in (server, web, db, other):
                stack.enter_context(answering(one))
            forbidden = [Hammer(web, server.address), Hammer(web, other_at), Hammer(db, web_at)]
            allowed = Hammer(web, db_at)
            for hammer in (*forbidden, allowed):
                stack.callback(hammer.end)
            while not all(hammer.look().made for hammer in (*forbidden, allowed)):  # noqa: ASYNC110 - they are other processes
                await asyncio.sleep(PERIOD_S)
            began_s, changes = time.monotonic(), 0
            before, allowed_before = together(one.look() for one in forbidden), allowed.look()
            while together(one.look() for one in forbidden).made - before.made < wanted:
                next_s = time.monotonic() + PERIOD_S
                known["a"] = policies(("web", "db"), chance.randrange(100, 65535))
                await networks.narrow()
                changes += 1
                await asyncio.sleep(max(0.0, next_s - time.monotonic()))
            after, allowed_after = together(one.look() for one in forbidden), allowed.look()
            return Found(
                forbidden=after.made - before.made,
                got_through=after.reached,
                allowed=allowed_after.made - allowed_before.made,
                missed=(allowed_after.made - allowed_after.reached) - (allowed_before.made - allowed_before.reached),
                changes=changes,
                seconds=round(time.monotonic() - began_s, 1),
            )
    finally:
        await networks.clear()


# how long many rules take


def crowd() -> list[Attached]:
    """INSTANCES, evenly in NAMESPACES and their WORKLOADS."""
    return [
        Attached(
            interface=f"veth{number:08x}",
            address=MANY[number + 2],
            namespace=f"ns{number % NAMESPACES}",
            own=False,
            names=(f"w{number // NAMESPACES % WORKLOADS}-1-{number}", f"w{number // NAMESPACES % WORKLOADS}"),
            listens=(PORT,),
        )
        for number in range(INSTANCES)
    ]


def load_ms(of: dict[str, Policies]) -> float:
    """Of the table of all of them, by nft."""
    text, times = rules(crowd(), subnet=MANY, bridge="veil0", policies=of), []
    for number in range(LOADS):
        began_s = time.perf_counter()
        subprocess.run(["nft", "-f", "-"], input=f"table inet many{number} {{\n{text}}}\n", text=True, check=True)
        times.append(time.perf_counter() - began_s)
        subprocess.run(["nft", "delete", "table", "inet", f"many{number}"], check=True)
    return round(statistics.median(times) * 1000, 1)


def run(wanted: int, seed: int) -> Found:
    with tempfile.TemporaryDirectory() as directory, wires() as made:
        node, server = made.add(), made.add()
        with node.inside():
            found = asyncio.run(slipping(Path(directory), node, server, wanted, seed))
            workloads = [f"w{number}" for number in range(WORKLOADS)]
            narrowed = {f"ns{number}": policies(workloads, 81) for number in range(NAMESPACES)}
            return replace(found, load_ms=load_ms({}), load_narrowed_ms=load_ms(narrowed))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--connections", type=int, default=100_000, help="how many forbidden ones are tried")
    parser.add_argument("--seed", type=int, default=random.randrange(2**32))
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    print(f"seed {options.seed}", file=sys.stderr)
    found = run(options.connections, options.seed)
    print(json.dumps(asdict(found)) if options.json else "\n".join(f"{name}: {value}" for name, value in asdict(found).items()))
    sys.exit(found.got_through > 0)


if __name__ == "__main__":
    main()
