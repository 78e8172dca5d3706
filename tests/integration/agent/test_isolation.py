"""Whom Instances reach: real links, rules and packets, in network namespaces."""

import asyncio
import json
import random
import shutil
import socket
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from ipaddress import IPv4Network
from pathlib import Path

import pytest

from bench.mesh.wires import Wire
from tests import waiting
from tests.doubles.policies import read_policies
from tests.integration.agent.company import (
    INTERNET,
    LINK_LOCAL,
    NODE,
    REFUSED,
    ROUTER,
    SERVER,
    SILENT,
    Company,
    at,
    company,
    reach,
    run,
)
from tests.seeds import SEED
from tests.waiting import ENOUGH_S
from veil.base.settings.values import destinations
from veil.cluster.mesh.interfaces import machine_addresses
from veil.errors import NotFound
from veil.host.agent.network.networks import Networks, bridge_name, networks_in
from veil.host.agent.network.own_block import OwnBlock
from veil.host.agent.plan.network_spec import Network
from veil.host.runtime.machine.cni import ADDRESSES
from veil.host.runtime.ports import PortMapping
from veil.host.services.addresses import NAMES_PORT
from veil.host.services.policies import FREE, Policies
from veil.host.services.state import SiteLimit
from veil.model.manifest.validation.validate import read

PLUGINS = Path("/usr/lib/cni")
SUBNET = IPv4Network("10.88.0.0/24")
GATEWAY = "10.88.0.1"
PORT = 8080

DOCKER_PUBLISHES = f"""
table ip docker {{
  chain published {{
    type nat hook prerouting priority dstnat; ip daddr {NODE} tcp dport 6543 dnat to {SERVER}:5432
  }}
}}
"""

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]


@dataclass(frozen=True, slots=True)
class Attached:
    """One Instance: its end of the link, and its address."""

    end: Wire
    address: str


class Node:
    """The networks of one node, with two Instances of a namespace and one of another; the first publishes PORT."""

    def __init__(self, directory: Path, lan: Company) -> None:
        self.directory, self.lan = directory, lan
        self.policies: dict[str, Policies] = {}
        self.networks = self.new()

    def new(self, allowed: str = "", block: OwnBlock | None = None) -> Networks:
        return networks_in(
            self.directory,
            subnet=SUBNET,
            plugins=PLUGINS,
            allowed=destinations(allowed),
            block=block,
            policies=lambda namespace: self.policies.get(namespace, FREE),
        )

    async def narrow(self, *texts: str) -> None:
        """These are all NetworkPolicies of namespace a, as people write them."""
        head = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: p%d, namespace: a}\nspec: "
        written = [read(head % at + text)[0] for at, text in enumerate(texts)]
        workloads = [
            {
                "metadata": {"name": name, "namespace": "a"},
                "spec": {"template": {"metadata": {"labels": {"app": name}}, "containers": []}},
            }
            for name in ("web", "db", "new")
        ]
        self.policies["a"] = Policies(read_policies(written, workloads, lambda name: ()))
        await self.networks.narrow()

    async def attach(self, namespace: str, name: str, *ports: PortMapping, own: bool = False) -> Attached:
        home = self.networks.home(f"{namespace}-{name}")
        names = (f"{name}-0", name)
        await self.networks.prepare(Network(home=home, namespace=namespace, names=names, ports=ports, own=own))
        (address,) = {line.split()[0] for line in (home / "hosts").read_text().splitlines() if line.endswith(f"\t{names[0]}")}
        end = at(home / "netns")
        self.lan.answer(end, 80, f"{namespace}/{name}")
        return Attached(end, address)

    async def start(self) -> None:
        self.web = await self.attach("a", "web", PortMapping(host_port=PORT, container_port=80), own=True)
        self.db = await self.attach("a", "db", own=True)
        self.other = await self.attach("b", "other")


def listen(address: str, port: int) -> socket.socket:
    """For datagrams."""
    listener = socket.socket(type=socket.SOCK_DGRAM)
    listener.settimeout(ENOUGH_S)
    listener.bind((address, port))
    return listener


async def until(condition: Callable[[], bool]) -> float:
    """Gives back how long it took."""
    began_s = time.monotonic()
    await waiting.until(lambda: asyncio.to_thread(condition), every_s=0.01)
    return time.monotonic() - began_s


@pytest.fixture
def lan() -> Iterator[Company]:
    with company() as made:
        yield made


@pytest.fixture
async def node(lan: Company, tmp_path: Path) -> AsyncIterator[Node]:
    made = Node(tmp_path / "networks", lan)
    await made.start()
    yield made
    await made.networks.clear()


async def test_an_instance_reaches_its_namespace_and_the_internet_and_nothing_else(node: Node) -> None:
    web, db, other = node.web, node.db, node.other
    assert reach(web.end, db.address, 80) == f"a/db {web.address}"
    assert reach(web.end, INTERNET, 80) == f"company {NODE}"
    assert reach(web.end, NODE, PORT).startswith("a/web "), "its own, by the published port"
    for address, port in ((other.address, 80), (SERVER, 80), (ROUTER, 80), (LINK_LOCAL, 80), (NODE, 22), (GATEWAY, 22)):
        assert reach(web.end, address, port) == REFUSED, address
    assert reach(other.end, web.address, 80) == reach(other.end, NODE, PORT) == REFUSED
    assert reach(other.end, INTERNET, 80) == f"company {NODE}"
    tending = asyncio.create_task(node.networks.tend())
    await until(lambda: f"{SERVER}:80" in node.networks.refused("a-web"))
    tending.cancel()


async def test_instances_keep_their_addresses_and_limits_when_the_node_gets_or_loses_a_block(node: Node) -> None:
    run("iptables", "-P", "FORWARD", "DROP")  # as Docker does
    node.networks = node.new(block=OwnBlock(IPv4Network("10.48.0.0/12"), lambda: 259, SUBNET))
    new = await node.attach("a", "new", PortMapping(host_port=PORT + 1, container_port=80))
    assert new.address == "10.49.3.2"
    for networks in (node.networks, node.new()):
        await networks.narrow()
        assert reach(new.end, node.db.address, 80) == f"a/db {new.address}"
        assert reach(node.db.end, new.address, 80) == f"a/new {node.db.address}"
        assert reach(new.end, INTERNET, 80) == f"company {NODE}"
        assert reach(node.lan.lan, NODE, PORT + 1) == f"a/new {ROUTER}"
        assert reach(node.other.end, new.address, 80) == reach(node.other.end, "10.49.3.9", 80) == REFUSED
    await node.narrow("{podSelector: {}, policyTypes: [Egress], egress: [{to: [{ipBlock: {cidr: 0.0.0.0/0}}]}]}")
    assert reach(node.db.end, new.address, 80) == REFUSED
    await node.new().clear()
    assert "10.49.3." not in run("iptables", "-S")


async def test_a_full_block_leaves_the_nodes_own_subnet(node: Node) -> None:
    for last in range(2, 255):
        (node.directory / ADDRESSES / bridge_name(node.directory) / f"10.48.0.{last}").write_text("another")
    node.networks = node.new(block=OwnBlock(IPv4Network("10.48.0.0/12"), lambda: 0, SUBNET))
    assert reach((await node.attach("a", "new")).end, node.db.address, 80) == "a/db 10.88.0.3"


async def test_an_allowed_machine_within_the_pod_network_is_still_reached(node: Node) -> None:
    run("ip", "-n", node.lan.lan.namespace, "address", "add", "10.50.0.5/32", "dev", "lo")
    node.networks = node.new("10.50.0.5:80", OwnBlock(IPv4Network("10.48.0.0/12"), lambda: 0, SUBNET))
    await node.networks.narrow()
    assert reach(node.web.end, "10.50.0.5", 80) == f"company {NODE}"
    assert reach(node.other.end, "10.50.0.5", 80) == REFUSED


async def test_a_published_port_is_all_that_others_reach(node: Node) -> None:
    run("ip", "-n", node.lan.lan.namespace, "route", "add", str(SUBNET), "via", NODE)
    assert reach(node.lan.lan, NODE, PORT) == f"a/web {ROUTER}"
    assert reach(node.lan.node, NODE, PORT).startswith("a/web ")
    assert reach(node.lan.node, "127.0.0.1", PORT).startswith("a/web ")
    assert reach(node.lan.node, node.db.address, 80).startswith("a/db "), "the node's own probes"
    assert reach(node.lan.lan, node.db.address, 80, timeout_s=0.3) == SILENT


async def test_policies_narrow_what_is_said_within_a_namespace_and_outside(node: Node) -> None:
    """Each rule by itself is tested with the policies' own logic."""
    web, db = node.web, node.db
    await node.narrow(
        "{podSelector: {}}",
        "{podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {}}], ports: [{port: 80}]}]}",
    )
    assert reach(web.end, db.address, 80) == f"a/db {web.address}"
    assert reach(db.end, web.address, 80) == reach(web.end, db.address, 81) == REFUSED
    assert reach(web.end, INTERNET, 80) == f"company {NODE}", "it says nothing of what leaves"
    assert reach(node.lan.lan, NODE, PORT, timeout_s=0.3) == SILENT, "nobody allows clients from outside"
    assert reach(node.lan.node, db.address, 80).startswith("a/db "), "the node's own probes"
    await node.narrow(
        f"{{podSelector: {{matchLabels: {{app: web}}}}, ingress: [{{from: [{{ipBlock: {{cidr: {ROUTER}/32}}}}]}}]}}"
    )
    assert reach(node.lan.lan, NODE, PORT) == f"a/web {ROUTER}"
    assert reach(node.lan.lan, NODE, PORT, source=SERVER, timeout_s=0.3) == SILENT
    assert reach(db.end, web.address, 80) == REFUSED
    await node.narrow("{podSelector: {matchLabels: {app: web}}, policyTypes: [Egress], egress: [{to: [{podSelector: {}}]}]}")
    assert reach(web.end, db.address, 80) == f"a/db {web.address}"
    assert reach(web.end, INTERNET, 80) == reach(web.end, node.other.address, 80) == REFUSED
    assert reach(db.end, INTERNET, 80) == f"company {NODE}"
    await node.narrow()
    assert reach(web.end, INTERNET, 80) == f"company {NODE}"


async def test_other_nodes_are_not_told_the_address_of_links(node: Node) -> None:
    """Each node has the same one, and the registry would be told anew whenever an instance comes or goes."""
    assert GATEWAY in run("ip", "address")
    assert [str(address) for address in machine_addresses()] == [NODE]


async def test_ipv6_is_no_way_around(node: Node) -> None:
    """By the addresses that a link has of itself."""
    record = json.loads((node.networks.home("a-web") / "network.json").read_text())
    shown = run("ip", "-6", "-o", "address", "show", "dev", record["result"]["interfaces"][0]["name"])
    address = shown.split()[3].partition("/")[0]
    run("nft", "flush", "ruleset")
    await until(
        lambda: reach(node.web.end, f"{address}%eth0", 22).startswith("node ")
    )  # the address is new: it is not used at once
    await node.attach("b", "new")
    assert reach(node.web.end, f"{address}%eth0", 22, timeout_s=0.3) == SILENT


async def test_who_is_still_on_the_bridge_finds_its_neighbours_and_they_find_it(
    lan: Company, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As after an update. It reaches what the machine reaches, and no other namespace's links."""
    node = Node(tmp_path / "networks", lan)
    monkeypatch.setattr("veil.host.runtime.machine.nft.PROGRAM", "no-such-program")
    old = await node.attach("a", "old", PortMapping(host_port=PORT, container_port=80), own=True)
    with pytest.raises(NotFound, match="nft"):
        await node.attach("b", "strange")
    monkeypatch.undo()
    node.networks = node.new()
    db, other = await node.attach("a", "db"), await node.attach("b", "other")
    tending = asyncio.create_task(node.networks.tend())
    await until(lambda: reach(old.end, db.address, 80) == f"a/db {old.address}")
    assert reach(db.end, old.address, 80, timeout_s=ENOUGH_S) == f"a/old {db.address}"
    assert reach(lan.lan, NODE, PORT) == f"a/old {ROUTER}"
    assert reach(old.end, SERVER, 80) == f"company {NODE}"
    assert reach(old.end, other.address, 80, timeout_s=0.3) == SILENT
    assert reach(other.end, old.address, 80) == REFUSED
    tending.cancel()
    await node.networks.clear()


async def test_a_forged_source_goes_nowhere(node: Node) -> None:
    """The address is given by hand: instances have no right to it. The kernel's own check is off."""
    for setting in Path("/proc/sys/net/ipv4/conf").glob("*/rp_filter"):
        setting.write_text("0")
    with node.web.end.inside():
        run("ip", "address", "add", f"{node.other.address}/32", "dev", "eth0")
    with node.lan.lan.inside():
        internet = listen(INTERNET, 53)
    with node.web.end.inside():
        for source in (node.other.address, node.web.address):
            with closing(socket.socket(type=socket.SOCK_DGRAM)) as sending:
                sending.bind((source, 0))
                sending.sendto(source.encode(), (INTERNET, 53))
    with internet:
        assert internet.recv(99).decode() == node.web.address, "nothing came before it"


async def test_the_operator_opens_one_port_to_its_own(node: Node) -> None:
    again = node.new(f"{SERVER}:80,{NODE}:tcp:22")
    await again.prepare(Network(home=again.home("a-new"), namespace="a", names=("new",), own=True))
    assert reach(node.web.end, SERVER, 80) == f"company {NODE}"
    assert reach(node.web.end, NODE, 22) == f"node {node.web.address}"
    assert reach(node.web.end, ROUTER, 80) == reach(node.other.end, SERVER, 80) == reach(node.other.end, NODE, 22) == REFUSED


async def test_flushed_rules_come_back_by_themselves(node: Node) -> None:
    """`nft flush ruleset` is how Debian's own rules are loaded again; here it takes away Docker's as well."""
    tending = asyncio.create_task(node.networks.tend())
    await asyncio.sleep(0.5)
    run("iptables", "-P", "FORWARD", "DROP")  # as Docker sets it
    run("iptables", "-P", "INPUT", "DROP")  # as ufw does
    node.lan.answer(node.lan.node, NAMES_PORT, "names")
    assert reach(node.web.end, GATEWAY, 53).startswith("names ")
    assert reach(node.lan.lan, NODE, PORT) == f"a/web {ROUTER}"
    assert reach(node.web.end, INTERNET, 80) == f"company {NODE}"
    run("nft", "flush", "ruleset")
    open_s = await until(lambda: reach(node.web.end, SERVER, 80, timeout_s=0.05) == REFUSED)
    print(f"open for {open_s * 1000:.0f} ms at most")
    assert reach(node.lan.lan, NODE, PORT) == f"a/web {ROUTER}"
    tending.cancel()


async def test_nothing_slips_through_while_rules_change(node: Node) -> None:
    """Each Instance that comes or goes changes them, and each policy. ``make bench-isolation`` tries for longer."""
    print(f"SEED={SEED}")
    done, chance = asyncio.Event(), random.Random(SEED)

    answers: list[str] = []

    def ask() -> None:
        while not done.is_set():
            for come_from, address in ((node.web, SERVER), (node.db, node.web.address)):
                answers.append(reach(come_from.end, address, 80, timeout_s=0.05))

    await node.narrow("{podSelector: {}}")
    asking = asyncio.create_task(asyncio.to_thread(ask))
    number = 0
    while not asking.done() and (number < 4 or len(answers) <= 100):
        number += 1
        await node.networks.prepare(Network(home=node.networks.home(f"c-{number}"), namespace=f"c{number}", names=("c",)))
        await node.narrow(
            "{podSelector: {}}", f"{{podSelector: {{}}, ingress: [{{ports: [{{port: {chance.randrange(100, 65535)}}}]}}]}}"
        )
        await node.networks.remove(f"c-{number}")
    done.set()
    await asking
    print(f"{len(answers)} connections during {3 * number} changes")
    assert set(answers) <= {REFUSED, SILENT}


async def test_a_restarted_agent_changes_nothing_and_nothing_is_left(node: Node, lan: Company) -> None:
    before = run("nft", "list", "ruleset")
    tending = asyncio.create_task(node.new().tend())
    await asyncio.sleep(0.5)
    assert before.count("table inet veil") == 1
    assert before in run("nft", "list", "ruleset")
    tending.cancel()
    await node.networks.clear()
    assert "veil" not in run("nft", "list", "tables")
    assert str(SUBNET) not in run("iptables-save")
    assert "veth" not in run("ip", "-o", "link")
    assert [path.name for path in (node.directory / "addresses").rglob("10.*")] == []


async def test_a_dataset_opens_one_port_of_its_database_until_the_rule_goes(node: Node) -> None:
    node.lan.answer(node.lan.lan, 5432, "database")
    node.lan.answer(node.lan.node, 5433, "local database")
    home = node.networks.home("a-study")

    async def allow(*databases: tuple[str, int]) -> None:
        limit = SiteLimit(databases=databases)
        await node.networks.prepare(Network(home=home, namespace="a", names=("study-0", "study"), reach=limit))

    await allow((SERVER, 5432), (NODE, 5433), (NODE, PORT), (node.db.address, 80))
    study = at(home / "netns")
    assert reach(study, SERVER, 5432) == f"database {NODE}"
    assert reach(study, NODE, 5433).startswith("local database ")
    closed = [(SERVER, 80), (ROUTER, 5432), (INTERNET, 5432), (NODE, 22), (GATEWAY, 5433)]
    for address, port in (*closed, (NODE, PORT), (node.db.address, 80)):  # the last two lead to Instances
        assert reach(study, address, port) == REFUSED, (address, port)
    assert [reach(one.end, SERVER, 5432) for one in (node.web, node.other)] == [REFUSED, REFUSED]
    with study.inside(), socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        datagrams.settimeout(ENOUGH_S)
        datagrams.connect((SERVER, 5432))
        datagrams.send(b"rows")
        with pytest.raises(OSError, match="No route to host"):  # the firewall's answer, and not the server's
            datagrams.recv(9)

    run("nft", "-f", "-", given=DOCKER_PUBLISHES)
    await allow((NODE, 6543))
    assert reach(study, NODE, 6543) == f"database {NODE}"
    assert [reach(study, SERVER, 5432), reach(study, NODE, 5433)] == [REFUSED, REFUSED]
