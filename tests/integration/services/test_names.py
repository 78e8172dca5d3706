"""Instances ask for names: real links, rules, packets and the process that answers."""

import asyncio
import os
import shutil
import signal
from collections.abc import AsyncIterator, Iterator
from ipaddress import IPv4Network
from pathlib import Path

import dns.message
import dns.query
import dns.rcode
import pytest

from bench.mesh.wires import Wire
from tests.integration.agent.company import ROUTER, Company, at, company
from tests.integration.services.resolver import SITE, WIKI, Resolver
from tests.waiting import ENOUGH_S, until
from veil.base.identity import Identity
from veil.host.agent.network.firewall import Attached
from veil.host.agent.network.networks import networks_in
from veil.host.agent.plan.network_spec import Network
from veil.host.runtime.daemon import cgroup_of
from veil.host.runtime.machine.cgroups import CgroupLimits, missing_limits, set_limits
from veil.host.runtime.machine.detached import read_record
from veil.host.runtime.machine.leftovers import remove_cgroups
from veil.host.services.addresses import NAMES_PORT
from veil.host.services.carrier.process import CurrentLookups
from veil.host.services.carrier.resolver import NameResolver
from veil.host.services.state import RECORDS, STATE, ServedInstance, StateFile
from veil.host.services.supervisor import LIMITS, CarrierSupervisor

PLUGINS = Path("/usr/lib/cni")
SUBNET, GATEWAY = IPv4Network("10.88.0.0/24"), "10.88.0.1"

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]


@pytest.fixture
def lan() -> Iterator[Company]:
    with company() as made:
        yield made


class Node:
    """With two Instances: one of its operator's namespace team-a, and a stranger's of team-b."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        if not (directory / "peer.key").exists():
            Identity.generate().save(directory / "peer.key")
        self.running = CarrierSupervisor(directory, address=GATEWAY, listen="0.0.0.0:0", cgroup=cgroup_of(directory))
        self.networks = networks_in(directory / "networks", subnet=SUBNET, plugins=PLUGINS, tell=self._tell)

    def _tell(self, attached: list[Attached]) -> None:
        self.running.tell(
            ServedInstance(address=str(a.address), namespace=a.namespace, names=a.names, own=a.own) for a in attached
        )

    async def start(self) -> None:
        self.web, self.other = await self.attach("team-a", "web", own=True), await self.attach("team-b", "other")

    async def attach(self, namespace: str, name: str, *, own: bool = False) -> Wire:
        home = self.networks.home(f"{namespace}-{name}")
        await self.networks.prepare(Network(home=home, namespace=namespace, names=(f"{name}-1-0", name), own=own))
        return at(home / "netns")

    def processes(self) -> list[int]:
        found = [read_record(record) for record in self.directory.glob(RECORDS)]
        return [process.pid for process in found if process is not None and process.alive()]


@pytest.fixture
async def node(lan: Company, tmp_path: Path) -> AsyncIterator[Node]:
    made = Node(tmp_path)
    await made.start()
    yield made
    await made.networks.clear()
    await made.running.close()
    assert made.processes() == []
    remove_cgroups(cgroup_of(tmp_path))


def ask(end: Wire, name: str, *, tcp: bool = False, timeout_s: float = 3) -> dns.message.Message:
    with end.inside():
        question = dns.message.make_query(name, "A")
        return (dns.query.tcp if tcp else dns.query.udp)(question, GATEWAY, timeout=timeout_s)


async def asked(end: Wire, name: str, **how: bool) -> list[str]:
    """The addresses, or what is said instead."""
    answer = await asyncio.to_thread(ask, end, name, **how)
    return [record.address for records in answer.answer for record in records] or [dns.rcode.to_text(answer.rcode())]


async def test_names_of_the_namespace_the_world_and_the_company(node: Node, lan: Company) -> None:
    resolver = Resolver(lan.lan)
    lookups = CurrentLookups(StateFile(node.directory / STATE))
    async with NameResolver(lambda: lookups().names, lambda: [ROUTER]).listening(GATEWAY, NAMES_PORT):
        for tcp in (False, True):
            assert await asked(node.web, "web.team-a.veil.internal", tcp=tcp) == ["10.88.0.129"]
            assert await asked(node.other, "web.team-a.veil.internal", tcp=tcp) == ["NXDOMAIN"]
        assert resolver.asked == []
        await node.attach("team-a", "db", own=True)
        assert await asked(node.web, "db") == ["10.88.0.130"], "known as soon as it is there"
        assert await asked(node.web, WIKI) == ["10.55.0.50"]
        assert await asked(node.other, WIKI) == ["NXDOMAIN"]
        assert await asked(node.other, SITE) == ["8.8.8.0"]
        assert await asked(node.other, "nowhere.example") == ["NXDOMAIN"]
    resolver.close()


async def test_the_process_goes_on_without_the_node_and_a_new_version_takes_its_place(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    await node.running.sync()
    (first,) = node.processes()
    await until_answered(node.web)
    await node.running.close()
    assert node.processes() == [first], "there is somebody to serve"

    monkeypatch.setattr("veil.host.services.supervisor._version", lambda: "another")
    newer = Node(node.directory)
    await newer.networks.prepare(Network(home=newer.networks.home("team-a-db"), namespace="team-a", names=("db",)))
    await newer.running.sync()
    async with asyncio.timeout(ENOUGH_S):
        while first in node.processes():
            assert await asked(node.web, "web") == ["10.88.0.129"]
    assert await asked(node.web, "db") == ["10.88.0.3"]

    (second,) = newer.processes()
    os.kill(second, signal.SIGKILL)
    while newer.processes():
        await asyncio.sleep(0.01)
    await newer.running.sync()
    await until_answered(node.web)
    node.running = newer.running


async def until_answered(end: Wire) -> None:
    async def answers() -> object:
        assert await asyncio.to_thread(ask, end, "web", timeout_s=0.2)
        return True

    await until(answers, every_s=0.05, despite=(OSError, dns.exception.DNSException))


async def test_the_process_has_its_limits_and_gets_back_what_it_loses(node: Node, tmp_path: Path) -> None:
    await node.running.sync()
    cgroup, (pid,) = cgroup_of(tmp_path), node.processes()
    assert missing_limits(cgroup, LIMITS, pid=pid) == []
    set_limits(cgroup, CgroupLimits(memory_bytes=0, pids=0))
    assert missing_limits(cgroup, LIMITS, pid=pid) == ["memory", "processes"]
    assert node.running.keep_limits() == missing_limits(cgroup, LIMITS, pid=pid) == []
