"""Links that the node makes itself, beside those of the plugin ``ptp``, and what a network costs in processes."""

import asyncio
import json
import shutil
import subprocess
from collections.abc import AsyncIterator, Iterator
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import pytest

from tests.integration.agent.company import Company, at, company, reach, run
from veil.errors import ContainerFailed
from veil.host.agent.network.networks import LINKED, RECORD, Networks, bridge_name, networks_in
from veil.host.agent.plan.network_spec import HOSTS, NAMESPACE, Network
from veil.host.runtime.machine.netns import make_namespace
from veil.host.runtime.machine.nft import FirewallTable, Removals

PLUGINS = Path("/usr/lib/cni")
SUBNET = IPv4Network("10.88.0.0/24")

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]


@pytest.fixture
def lan() -> Iterator[Company]:
    with company() as made:
        yield made


@pytest.fixture
async def networks(lan: Company, tmp_path: Path) -> AsyncIterator[Networks]:
    yield networks_in(tmp_path, subnet=SUBNET, plugins=PLUGINS)
    await networks_in(tmp_path, subnet=SUBNET, plugins=PLUGINS).clear()


async def prepare(networks: Networks, name: str) -> None:
    await networks.prepare(Network(home=networks.home(name), namespace="a", names=(f"{name}-0", name)))


def ptp(command: str, root: Path, home: Path) -> str:
    """Calls the plugin as released versions do."""
    ipam = {"type": "host-local", "ranges": [[{"subnet": str(SUBNET)}]], "routes": [{"dst": "0.0.0.0/0"}]}
    given = {"type": "ptp", "cniVersion": "0.4.0", "name": bridge_name(root), "ipam": ipam | {"dataDir": str(root / "addresses")}}
    variables = {"COMMAND": command, "CONTAINERID": home.name, "NETNS": home / NAMESPACE, "IFNAME": "eth0", "PATH": PLUGINS}
    return run("env", *(f"CNI_{name}={value}" for name, value in variables.items()), f"{PLUGINS}/ptp", given=json.dumps(given))


def attach_as_released(root: Path, home: Path) -> None:
    home.mkdir(parents=True)
    for name in (LINKED, HOSTS):
        (home / name).touch()
    make_namespace(home / NAMESPACE)
    result = json.loads(ptp("ADD", root, home))
    address = result["ips"][0]["address"].partition("/")[0]
    (home / RECORD).write_text(json.dumps({"namespace": "a", "names": [], "ports": [], "address": address, "result": result}))


def set_up(home: Path) -> list[str]:
    """Addresses, routes and settings at both ends, without what tells one link from another."""
    record = json.loads((home / RECORD).read_text())
    name = record["result"]["interfaces"][0]["name"]
    with at(home / NAMESPACE).inside():
        inside = [run("ip", "-4", "route", "show", "table", "all"), *run("ip", "-4", "-br", "address").split()[-1:]]
    outside = [run("ip", "-4", "route", "show", "table", "all", "dev", name), run("ip", "-4", "-br", "address", "show", name)]
    settings = [f"{path.name}={path.read_text()}" for path in sorted(Path("/proc/sys/net").glob(f"*/conf/{name}/accept_*"))]
    words = " ".join([*inside, outside[0], outside[1].split()[-1], *settings]).replace("/", " ").split()
    return ["OWN" if word == record["address"] else word for word in words if word != "linkdown"]  # the plugin's may be so yet


def leases(root: Path) -> list[str]:
    return sorted(path.name for path in (root / "addresses").rglob("10.*"))


async def test_a_link_is_as_the_plugins_and_each_removes_the_others(networks: Networks, lan: Company, tmp_path: Path) -> None:
    old, new = networks.home("old"), networks.home("new")
    attach_as_released(tmp_path, old)
    for name in ("old", "new"):
        await prepare(networks, name)
    assert leases(tmp_path) == ["10.88.0.2", "10.88.0.3"]
    assert set_up(new) == set_up(old)
    lan.answer(at(old / NAMESPACE), 80, "old")
    assert reach(at(new / NAMESPACE), "10.88.0.2", 80, timeout_s=30) == "old 10.88.0.3"
    await networks.remove("old")
    ptp("DEL", tmp_path, new)
    assert (leases(tmp_path), "veth" in run("ip", "-o", "link")) == ([], False)


async def test_a_network_costs_one_process_for_its_namespace_and_one_for_the_rules(
    networks: Networks, monkeypatch: pytest.MonkeyPatch
) -> None:
    await prepare(networks, "first")
    started: list[str] = []

    class Counted(subprocess.Popen[bytes]):
        def __init__(self, command: Any, **options: Any) -> None:
            started.append(command[0])
            super().__init__(command, **options)

    with monkeypatch.context() as patch:
        patch.setattr(subprocess, "Popen", Counted)
        await prepare(networks, "second")
        await prepare(networks, "second")
        await networks.narrow()
        assert started in (["unshare", "nft"], ["nft"])
        started.clear()
        await networks.remove("second")
        assert started == ["nft"]


async def test_nothing_is_left_of_a_link_that_the_kernel_refuses(networks: Networks, tmp_path: Path) -> None:
    run("ip", "route", "add", "10.88.0.2/32", "dev", "eth0")
    with pytest.raises(ContainerFailed, match=r"link of web cannot be made.*File exists"):
        await prepare(networks, "web")
    assert (networks.instances(), leases(tmp_path), "veth" in run("ip", "-o", "link")) == (set(), [], False)
    await prepare(networks, "web")
    assert leases(tmp_path) == ["10.88.0.3"]


async def test_an_instance_that_an_earlier_agent_attached_waits_for_its_rules(networks: Networks, tmp_path: Path) -> None:
    attach_as_released(tmp_path, networks.home("old"))
    await prepare(networks, "old")
    assert "10.88.0.2" in run("nft", "list", "ruleset")


async def test_only_the_removal_of_the_table_in_force_is_reported(lan: Company) -> None:
    own, others, heard = FirewallTable("own"), FirewallTable("others"), []

    def matters(name: str) -> bool:
        heard.append(own.is_needed(name))
        return heard[-1]

    removals = Removals(matters)
    for table in (own, others):
        for chain in ("first", "second"):
            await table.put(f"chain {chain} {{}}\n")
    assert len(run("nft", "list", "tables").splitlines()) == 2
    await own.remove()
    async with asyncio.timeout(30):
        await removals.next()
    removals.close()
    assert heard == [False, False, True]


@pytest.mark.parametrize("is_bridged", [False, True], ids=["link", "bridge"])
@pytest.mark.parametrize(
    ("change", "mtu"),
    [
        ("link set eth0 mtu 1400", 1400),
        ("route change default dev eth0 mtu 1380", 1380),
        ("link set eth0 mtu 9000", 1500),
        ("route delete default", 1500),
    ],
)
async def test_a_pod_gets_the_mtu_of_the_way_out(
    networks: Networks, monkeypatch: pytest.MonkeyPatch, change: str, mtu: int, is_bridged: bool
) -> None:
    run("ip", *change.split())
    if is_bridged:
        monkeypatch.setattr("veil.host.runtime.machine.nft.PROGRAM", "no-such-program")
    await networks.prepare(Network(home=networks.home("web"), namespace="a", names=("web-0", "web"), own=True))

    with at(networks.home("web") / NAMESPACE).inside():
        assert json.loads(run("ip", "-j", "link", "show", "eth0"))[0]["mtu"] == mtu
