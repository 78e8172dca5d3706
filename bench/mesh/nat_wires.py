"""Machines that others cannot simply dial: behind a router that translates addresses, with IPv6 alone, with a firewall.

The internet is a bridge in a namespace of its own. Private networks use the same addresses, as homes and offices do. What is sent
to a private address from outside is lost without a word. Needs root; everything is gone with the namespaces.
"""

import secrets
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Literal

from bench.mesh.wires import Wire, own_prefix

Place = Literal["open", "ipv6", "firewall", "home", "cloud"]
"""Where a machine can be. ``open``: everybody reaches it. ``cloud``: everybody does at an address that it does not have."""

PRIVATE = ("192.168.1.2", "fd00::2")
"""Of each machine behind a router."""

_ROUTER = ("192.168.1.1", "fd00::1")

FORWARDED_PORT = 4001

_INTERNET = ("203.0.113.254", "2001:db8::ffff")
"""Where its bridge is, which all that is on it have as their gateway."""

_ESTABLISHED = ("-m", "conntrack", "--ctstate", "ESTABLISHED,RELATED", "-j", "ACCEPT")


class NatWires:
    """Wires to machines in ``places``, and then to open ones."""

    def __init__(self, *places: Place) -> None:
        self._places = iter(places)
        self._prefix = f"{own_prefix()}-{secrets.token_hex(2)}"
        self._made: list[str] = []
        self._routers: dict[str, str] = {}
        self._internet = self._machine("internet")
        self._hub(self._internet, f"{_INTERNET[0]}/24", f"{_INTERNET[1]}/64")
        for tables, public in (("iptables", "203.0.113.0/24"), ("ip6tables", "2001:db8::/64")):
            self._inside(self._internet, tables, "-w", "-P", "FORWARD", "DROP")
            self._inside(self._internet, tables, "-w", "-A", "FORWARD", "-d", public, "-j", "ACCEPT")
        # Neighbours find each other by it, and the kernel may filter what a bridge passes on.
        self._inside(self._internet, "ip6tables", "-w", "-A", "FORWARD", "-p", "icmpv6", "-j", "ACCEPT")

    def add(self) -> Wire:
        """One more machine, and the address at which others know it, if they do; there is one behind each router."""
        place = next(self._places, "open")
        name = self._machine(f"{place}{len(self._made)}")
        if place in ("home", "cloud"):
            router, outside = self._machine(f"{place}-router{len(self._made)}"), self._public()
            self._routers[name] = router
            self._connect(self._internet, router, *outside)
            self._hub(router, f"{_ROUTER[0]}/24", f"{_ROUTER[1]}/64")
            self._inside(router, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
            for tables in ("iptables", "ip6tables"):
                self._inside(router, tables, "-w", "-t", "nat", "-A", "POSTROUTING", "-o", "wire", "-j", "MASQUERADE")
            self._connect(router, name, *PRIVATE, gateways=_ROUTER)
            if place == "home":
                return Wire(name, PRIVATE[0])
            forwarded = ("-i", "wire", "-p", "tcp", "--dport", str(FORWARDED_PORT), "-j", "DNAT", "--to-destination", PRIVATE[0])
            self._inside(router, "iptables", "-w", "-t", "nat", "-A", "PREROUTING", *forwarded)
            return Wire(name, outside[0])
        ipv4, ipv6 = self._public()
        self._connect(self._internet, name, "" if place == "ipv6" else ipv4, ipv6)
        if place == "firewall":
            for tables in ("iptables", "ip6tables"):
                for rule in (("-i", "lo", "-j", "ACCEPT"), _ESTABLISHED):
                    self._inside(name, tables, "-w", "-A", "INPUT", *rule)
                self._inside(name, tables, "-w", "-A", "INPUT", "-p", "tcp", "-j", "DROP")
        return Wire(name, ipv6 if place == "ipv6" else ipv4)

    def move(self, wire: Wire) -> None:
        """The router of this machine gets other addresses, as many do each night. Nobody is told."""
        router = self._routers[wire.namespace]
        self._inside(router, "ip", "address", "flush", "dev", "wire", "scope", "global")
        self._address(router, "203.0.113.200", "2001:db8::200", _INTERNET)

    def router_of(self, wire: Wire) -> Wire:
        """Returns the router of this machine. Its link `wire` leads to the internet, and its bridge `hub` to the machine."""
        return Wire(self._routers[wire.namespace], _ROUTER[0])

    def close(self) -> None:
        for name in self._made:
            subprocess.run(["ip", "netns", "delete", name], check=False, capture_output=True)

    def _public(self) -> tuple[str, str]:
        number = len(self._made)
        return f"203.0.113.{number}", f"2001:db8::{number}"

    def _machine(self, name: str) -> str:
        namespace = f"{self._prefix}-{name}"
        _run("ip", "netns", "add", namespace)
        self._made.append(namespace)
        # An address is used at once, not after a second of looking whether another machine has it.
        self._inside(namespace, "sysctl", "-qw", "net.ipv6.conf.all.accept_dad=0", "net.ipv6.conf.default.accept_dad=0")
        self._inside(namespace, "ip", "link", "set", "lo", "up")
        return namespace

    def _hub(self, namespace: str, *addresses: str) -> None:
        self._inside(namespace, "ip", "link", "add", "hub", "type", "bridge")
        for address in addresses:
            self._inside(namespace, "ip", "address", "add", address, "dev", "hub")
        self._inside(namespace, "ip", "link", "set", "hub", "up")

    def _connect(self, hub: str, machine: str, ipv4: str, ipv6: str, *, gateways: tuple[str, str] = _INTERNET) -> None:
        """A cable from ``machine`` to the bridge of ``hub``."""
        port = f"p{secrets.token_hex(3)}"
        _run("ip", "link", "add", port, "netns", hub, "type", "veth", "peer", "name", "wire", "netns", machine)
        self._inside(hub, "ip", "link", "set", port, "master", "hub", "up")
        self._inside(machine, "ip", "link", "set", "wire", "up")
        self._address(machine, ipv4, ipv6, gateways)

    def _address(self, machine: str, ipv4: str, ipv6: str, gateways: tuple[str, str]) -> None:
        for version, address, length, gateway in (("-4", ipv4, 24, gateways[0]), ("-6", ipv6, 64, gateways[1])):
            if address:
                self._inside(machine, "ip", "address", "add", f"{address}/{length}", "dev", "wire")
                self._inside(machine, "ip", version, "route", "replace", "default", "via", gateway)

    def _inside(self, namespace: str, *command: str) -> None:
        _run("ip", "netns", "exec", namespace, *command)


def _run(*command: str) -> None:
    subprocess.run(command, check=True, capture_output=True)


@contextmanager
def nat_wires(*places: Place) -> Iterator[NatWires]:
    made = NatWires(*places)
    try:
        yield made
    finally:
        made.close()


def ipv6_of(wire: Wire) -> str:
    """The other address of a machine on the internet that has both."""
    return f"2001:db8::{wire.address.rpartition('.')[2]}"


def lacks() -> str:
    """Why this machine has no such places; empty if it has."""
    try:
        with nat_wires("home", "firewall") as network:
            network.add()
            network.add()
    except subprocess.CalledProcessError as error:
        return f"{' '.join(error.cmd)}: {error.stderr.decode(errors='replace').strip()}"
    except OSError as error:
        return str(error)
    return ""
