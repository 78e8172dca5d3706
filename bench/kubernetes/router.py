"""A cluster's private network. Its machines reach the outside through one router that translates their addresses."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import IPv4Network

from bench.mesh.wires import Wire

PRIVATE = IPv4Network("192.168.77.0/24")


class RoutedWires:
    """Gives wires behind ``router``, which is a machine on the outside network."""

    def __init__(self, router: Wire) -> None:
        self._router = router.namespace
        self._addresses = PRIVATE.hosts()
        self._gateway = next(self._addresses)
        self._made: list[str] = []
        _inside(self._router, "ip", "link", "add", "inside", "up", "type", "bridge")
        _inside(self._router, "ip", "address", "add", f"{self._gateway}/{PRIVATE.prefixlen}", "dev", "inside")
        _inside(self._router, "sysctl", "--write", "net.ipv4.ip_forward=1")
        for rule in (
            "--table nat --append POSTROUTING --out-interface wire --jump MASQUERADE",
            "--append FORWARD --in-interface wire --match conntrack --ctstate NEW --jump DROP",
            # The kernel translates no packet that belongs to no connection, and would send it with its private address.
            "--append FORWARD --out-interface wire --match conntrack --ctstate INVALID --jump DROP",
        ):
            _inside(self._router, "iptables", "--wait", *rule.split())

    def add(self) -> Wire:
        """Returns the wire of one more machine."""
        port = f"port{len(self._made)}"
        wire = Wire(f"{self._router}-{port}", str(next(self._addresses)))
        subprocess.run(["ip", "netns", "add", wire.namespace], check=True)
        self._made.append(wire.namespace)
        _inside(self._router, "ip", "link", "add", port, "type", "veth", "peer", "name", "wire", "netns", wire.namespace)
        _inside(self._router, "ip", "link", "set", port, "master", "inside", "up")
        _inside(wire.namespace, "ip", "address", "add", f"{wire.address}/{PRIVATE.prefixlen}", "dev", "wire")
        for link in ("lo", "wire"):
            _inside(wire.namespace, "ip", "link", "set", link, "up")
        _inside(wire.namespace, "ip", "route", "add", "default", "via", str(self._gateway))
        return wire

    def close(self) -> None:
        for name in self._made:
            subprocess.run(["ip", "netns", "delete", name], check=False, capture_output=True)


@contextmanager
def behind(router: Wire) -> Iterator[RoutedWires]:
    made = RoutedWires(router)
    try:
        yield made
    finally:
        made.close()


def _inside(namespace: str, *command: str) -> None:
    subprocess.run(["ip", "netns", "exec", namespace, *command], check=True, capture_output=True)
