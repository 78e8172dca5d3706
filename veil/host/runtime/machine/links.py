"""Gives a network namespace a link of its own to this machine: a pair of veth interfaces, an address, and routes at both ends.

The result is that of the CNI plugin ``ptp``, so each removes what the other made. The node asks the kernel itself, because the
plugin is two programs for each link. Ports, and the way out, are the firewall's (:mod:`veil.host.agent.network.firewall`).
Source: rtnetlink(7), veth(4), linux/if_link.h.
"""

import asyncio
import errno
import logging
import secrets
import socket
import struct
from collections.abc import Callable, Mapping, Sequence
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any

from veil.base.outbound.routes import outward_mtu
from veil.errors import ContainerFailed
from veil.host.runtime.machine.cni import VERSION, Attachment
from veil.host.runtime.machine.forwarding import forward_packets, ignore_routers, lead_localhost
from veil.host.runtime.machine.leases import INTERFACE, Leases
from veil.host.runtime.machine.netlink import ACK, CREATE_NEW, NetlinkMessage, ask, attribute, open_socket
from veil.host.runtime.machine.netns import in_namespace, run_to_completion
from veil.host.runtime.ports import PortMapping

log = logging.getLogger(__name__)

AT_ONCE = 4
"""So many links are made at a time, and so many removed: the kernel changes links one by one, but waits for several together."""

_NEW_LINK = 16
_DELETE_LINK = 17
_GET_LINK = 18
_NEW_ADDRESS = 20
_DELETE_ADDRESS = 21
_NEW_ROUTE = 24
_IFLA_ADDRESS = 1
_IFLA_IFNAME = 3
_IFLA_MTU = 4
_IFLA_LINKINFO = 18
_IFLA_NET_NS_FD = 28
_IFLA_NUM_TX_QUEUES = 31
_IFLA_NUM_RX_QUEUES = 32
_IFLA_INFO_KIND = 1
_IFLA_INFO_DATA = 2
_VETH_INFO_PEER = 1
_IFA_LOCAL = 2
_IFA_BROADCAST = 4
_IFA_FLAGS = 8
_IFA_F_NOPREFIXROUTE = 0x200
_RTA_DST = 1
_RTA_OIF = 4
_RTA_GATEWAY = 5
_RTA_PREFSRC = 7
_SCOPE_UNIVERSE = 0
_SCOPE_LINK = 253
_SCOPE_HOST = 254
_TABLE_MAIN = 254
_PROTOCOL_BOOT = 3
_UNICAST = 1
_IFF_UP = 1
_LINK = struct.Struct("=4xiII")
"""``struct ifinfomsg``: an interface's index, its flags, and which of them change."""

_INDEXES = range(1 << 24, 1 << 30)


class Links:
    """Makes and removes links. The machine's end of each has the address ``gateway``.

    The other end has one of the network that ``block`` returns, or of ``subnet`` if there is none or it is full.
    """

    def __init__(
        self, leases: Leases, *, subnet: IPv4Network, gateway: IPv4Address, block: Callable[[], IPv4Network | None] = lambda: None
    ) -> None:
        self._block = block
        self._leases = leases
        self._subnet = subnet
        self._gateway = gateway
        self._making = asyncio.Semaphore(AT_ONCE)  # noqa: TID251 - namespaces take turns before they attach
        self._removing = asyncio.Semaphore(AT_ONCE)  # noqa: TID251 - namespaces take turns before they attach

    async def attach(self, id: str, namespace: Path, ports: Sequence[PortMapping], *, own: bool = False) -> Attachment:
        """Gives ``namespace`` an address. Call :meth:`detach` before repeating it. Raises ContainerFailed."""
        name = f"veth{secrets.token_hex(4)}"
        try:
            async with self._making:
                block = self._block()
                address, subnet = await run_to_completion(
                    lambda: self._attach(id, namespace, name, block, has_ports=bool(ports), own=own), name
                )
        except OSError as error:
            raise ContainerFailed(
                f"the link of {id} cannot be made: {error}",
                hint="check that the kernel has veth (modprobe veth), and that no other network uses VEIL_NETWORK_SUBNET",
            ) from error
        ips = [{"version": "4", "interface": 1, "address": f"{address}/{subnet.prefixlen}", "gateway": str(self._gateway)}]
        interfaces = [{"name": name}, {"name": INTERFACE, "sandbox": str(namespace)}]
        return Attachment(
            address=str(address), interface=name, result={"cniVersion": VERSION, "interfaces": interfaces, "ips": ips}
        )

    async def detach(
        self, id: str, namespace: Path | None, ports: Sequence[PortMapping], result: Mapping[str, Any] | None
    ) -> None:
        """Removes whatever attaching has made, however far it came. Raises ContainerFailed.

        ``namespace`` is None if it is gone, and its link with it.
        """
        try:
            async with self._removing:
                await run_to_completion(lambda: self._detach(id, namespace), f"link of {id}")
        except OSError as error:
            raise ContainerFailed(f"the link of {id} cannot be removed: {error}", hint="see `ip link` and `dmesg`") from error

    def _take(self, id: str, block: IPv4Network | None, *, own: bool) -> tuple[IPv4Address, IPv4Network]:
        if block is not None:
            try:
                return self._leases.within(block).take(id, own=own), block
            except ContainerFailed as error:
                log.warning("other nodes reach %s by name only: %s", id, error.message)
        return self._leases.take(id, own=own), self._subnet

    def _attach(
        self, id: str, namespace: Path, name: str, block: IPv4Network | None, *, has_ports: bool, own: bool
    ) -> tuple[IPv4Address, IPv4Network]:
        address, subnet = self._take(id, block, own=own)
        forward_packets()
        with (
            _route_socket() as machine,
            in_namespace(namespace, _route_socket) as inside,
            namespace.open("rb", buffering=0) as opened,
        ):
            outer = _index(ask(machine, _pair(name, opened.fileno(), outward_mtu()), _get_link_request(name)))
            ignore_routers(name)
            if has_ports:
                lead_localhost(name)
            inner = _index(ask(inside, _get_link_request(INTERFACE)))
            ask(machine, _up(outer), _address(outer, self._gateway), _route(outer, IPv4Network(address), _SCOPE_HOST))
            ask(inside, *self._inner_end(inner, address, subnet), _get_link_request(INTERFACE))
            # The end that was up first drops packets until the kernel has looked at it again.
            ask(machine, _get_link_request(name))
        return address, subnet

    def _inner_end(self, index: int, address: IPv4Address, subnet: IPv4Network) -> list[NetlinkMessage]:
        """Returns the requests that set up the container's end. It reaches everything through the gateway, the subnet too."""
        via = attribute(_RTA_GATEWAY, self._gateway.packed)
        source = attribute(_RTA_PREFSRC, address.packed)
        more = attribute(_IFA_BROADCAST, subnet.broadcast_address.packed) + attribute(_IFA_FLAGS, _IFA_F_NOPREFIXROUTE)
        return [
            _up(index),
            _address(index, address, subnet.prefixlen, more),
            _route(index, IPv4Network(self._gateway), _SCOPE_LINK, source),
            _route(index, subnet, _SCOPE_UNIVERSE, via + source),
            _route(index, IPv4Network("0.0.0.0/0"), _SCOPE_UNIVERSE, via),
        ]

    def _detach(self, id: str, namespace: Path | None) -> None:
        """Deletes the link, and only then frees the address, so that no route leads to a free address."""
        if namespace is not None:
            with in_namespace(namespace, _route_socket) as inside:
                try:
                    ask(inside, NetlinkMessage(_DELETE_LINK, _pack_link(INTERFACE)))
                except OSError as error:
                    if error.errno != errno.ENODEV:
                        raise
        self._leases.give_back(id)


async def put_address_first(namespace: Path, first: IPv4Address, link: IPv4Address, gateway: IPv4Address) -> None:
    """Makes ``first`` the address that programs find on their interface and send from. ``link`` stays second. Raises OSError."""

    def change() -> None:
        with in_namespace(namespace, _route_socket) as inside:
            index = _index(ask(inside, _get_link_request(INTERFACE)))
            via = attribute(_RTA_GATEWAY, gateway.packed) + attribute(_RTA_PREFSRC, first.packed)
            ask(
                inside,
                NetlinkMessage(_DELETE_ADDRESS, _address(index, link).body),  # and all routes with it
                *(_address(index, address) for address in dict.fromkeys((first, link))),
                _route(index, IPv4Network(gateway), _SCOPE_LINK),
                _route(index, IPv4Network("0.0.0.0/0"), _SCOPE_UNIVERSE, via),
            )

    await run_to_completion(change, f"address in {namespace}")


def _route_socket() -> socket.socket:
    return open_socket(socket.NETLINK_ROUTE)


def _pack_link(name: str, index: int = 0) -> bytes:
    return _LINK.pack(index, 0, 0) + attribute(_IFLA_IFNAME, name)


def _get_link_request(name: str) -> NetlinkMessage:
    return NetlinkMessage(_GET_LINK, _pack_link(name))


def _index(answers: Sequence[NetlinkMessage]) -> int:
    return int(_LINK.unpack_from(answers[0].body)[0])


def _pair(name: str, namespace: int, mtu: int) -> NetlinkMessage:
    """Returns the request that makes a veth pair.

    Each end has the one queue that it uses; the kernel would make one for each processor, and wait while it takes them away.

    The machine's end is given its hardware address, because udev replaces one that the kernel chose, perhaps after the container
    has learnt it. It is given a random index too: a container can read that, and the kernel's would count the machine's links.
    """
    sizes = attribute(_IFLA_NUM_TX_QUEUES, 1) + attribute(_IFLA_NUM_RX_QUEUES, 1) + attribute(_IFLA_MTU, mtu)
    peer = attribute(_VETH_INFO_PEER, _pack_link(INTERFACE) + sizes + attribute(_IFLA_NET_NS_FD, namespace))
    kind = attribute(_IFLA_LINKINFO, attribute(_IFLA_INFO_KIND, "veth") + attribute(_IFLA_INFO_DATA, peer))
    hardware = attribute(_IFLA_ADDRESS, b"\x02" + secrets.token_bytes(5))
    return NetlinkMessage(_NEW_LINK, _pack_link(name, secrets.choice(_INDEXES)) + sizes + hardware + kind, ACK | CREATE_NEW)


def _up(index: int) -> NetlinkMessage:
    return NetlinkMessage(_NEW_LINK, _LINK.pack(index, _IFF_UP, _IFF_UP))


def _address(index: int, address: IPv4Address, bits: int = 32, more: bytes = b"") -> NetlinkMessage:
    head = struct.pack("=BBBBI", socket.AF_INET, bits, 0, _SCOPE_UNIVERSE, index)
    return NetlinkMessage(_NEW_ADDRESS, head + attribute(_IFA_LOCAL, address.packed) + more, ACK | CREATE_NEW)


def _route(index: int, to: IPv4Network, scope: int, more: bytes = b"") -> NetlinkMessage:
    head = struct.pack("=8BI", socket.AF_INET, to.prefixlen, 0, 0, _TABLE_MAIN, _PROTOCOL_BOOT, scope, _UNICAST, 0)
    body = head + attribute(_RTA_DST, to.network_address.packed) + attribute(_RTA_OIF, index) + more
    return NetlinkMessage(_NEW_ROUTE, body, ACK | CREATE_NEW)
