"""One table of addresses for all who judge them, on a made-up machine. Nothing here is resolved or connected to."""

import re
import socket
from collections.abc import Iterator
from ipaddress import IPv4Network, ip_address, ip_network
from pathlib import Path
from types import SimpleNamespace

import dns.message
import dns.rrset
import pytest

from veil.base.outbound import inside
from veil.base.outbound.hosts import Hosts
from veil.base.outbound.servers import Server
from veil.cluster.mesh.addresses import leads_away
from veil.host.agent.network.firewall import rules
from veil.host.services.carrier.names import Names
from veil.host.services.state import ServedInstance

LOCAL = ["127.0.0.1", "0.1.2.3", "169.254.1.1", "168.63.129.16", "224.0.0.1", "::1", "fe80::1", "ff0e::1", "64:ff9b::7f00:1"]
PRIVATE = [
    "10.1.2.3",
    "100.64.0.9",
    "192.0.0.9",
    "198.18.0.1",
    "240.0.0.1",
    "fd12::7",
    "fec0::1",
    "64:ff9b:1::1",
    "2002:a01:203::",
]
NEIGHBOURS = ["93.184.215.9", "::ffff:93.184.215.9", "64:ff9b::5db8:d709", "2606:2800:21f::9"]
DOCUMENTATION = ["203.0.113.7", "2001:db8::7"]
HERE = ["2606:2800:9::1"]
PUBLIC = ["93.184.216.9", "130.0.0.9", "2606:2800:220::9", "2606:2800:221::9", "64:ff9b::5db8:d809"]
ALL = LOCAL + PRIVATE + NEIGHBOURS + DOCUMENTATION + HERE + PUBLIC

ROUTES = """Iface Destination Gateway Flags RefCnt Use Metric Mask
eth0 00D7B85D 00000000 0001 0 0 0 00FFFFFF
eth0 00D8B85D 01D7B85D 0003 0 0 0 00FFFFFF
vpn0 00000080 00000000 0001 0 0 0 000000C0
"""
IPV6_FLAGS = {"2606:2800:21f::/64": 1, "2606:2800:220::/64": 3, "2606:2800:221::9": 0x1000001, "2000::/3": 1, "64:ff9b::/96": 1}


@pytest.fixture(autouse=True)
def _machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    ipv6 = "".join(
        f"{int(ip_network(to)[0]):032x} {ip_network(to).prefixlen:02x} 0 00 0 100 1 0 {flags:08x} eth0\n"
        for to, flags in IPV6_FLAGS.items()
    )
    for name, table in (("ROUTES", ROUTES), ("IPV6_ROUTES", ipv6)):
        (tmp_path / name).write_text(table)
        monkeypatch.setattr(inside, name, tmp_path / name)
    monkeypatch.setattr("psutil.net_if_addrs", lambda: {"eth0": [SimpleNamespace(family=socket.AF_INET6, address=HERE[0])]})
    inside._read.cache_clear()
    yield
    inside._read.cache_clear()


def test_the_nodes_own_connections() -> None:
    server = Server("registry.example")
    assert [one for one in ALL if Hosts().admits(server, one)] == PUBLIC
    assert [one for one in ALL if not Hosts(private=True).admits(server, one)] == LOCAL


def test_the_firewall() -> None:
    lans = [one for one in inside.this_machine().direct if one.version == 4]
    (line,) = re.findall("set closed .*", rules([], subnet=IPv4Network("10.88.0.0/24"), bridge="veil0", lans=lans))
    closed = [ip_network(one) for one in re.findall(r"[\d.]+/\d+", line)]
    is_open = [one for one in ALL if ":" not in one and not any(ip_address(one) in network for network in closed)]
    assert is_open == [one for one in DOCUMENTATION + PUBLIC if ":" not in one]


def test_the_names_that_a_stranger_sees() -> None:
    stranger = ServedInstance(address="10.88.0.5", namespace="b", names=(), own=False)

    def is_shown(address: str) -> bool:
        kind = "AAAA" if ":" in address else "A"
        answer = dns.message.make_response(question := dns.message.make_query("a.example.", kind))
        answer.answer.append(dns.rrset.from_text("a.example.", 30, "IN", kind, address))
        return bool(Names([stranger]).filter_answer(question, answer, stranger.address).answer)

    assert list(filter(is_shown, ALL)) == HERE + PUBLIC


def test_the_mesh() -> None:
    assert [one for one in ALL if not leads_away(f"/ip{ip_address(one).version}/{one}/tcp/1")] == LOCAL


def test_routes_are_read_again_and_a_kernel_may_lack_ipv6(monkeypatch: pytest.MonkeyPatch) -> None:
    def versions_at(now_s: float) -> set[int]:
        monkeypatch.setattr(inside, "time", SimpleNamespace(monotonic=lambda: now_s))
        return {one.version for one in inside.this_machine().direct}

    assert versions_at(0) == {4, 6}
    inside.IPV6_ROUTES.unlink()
    assert (versions_at(inside.FRESH_S / 2), versions_at(inside.FRESH_S)) == ({4, 6}, {4})
