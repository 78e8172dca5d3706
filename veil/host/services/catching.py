"""Sets up the network namespace of an Instance with an uplink, so that the carrier gets its traffic there.

The uplink's address and networks appear in that namespace alone. So they may overlap with the machine's networks, and with those
of other Instances. Containers lack the capability to change these rules.
"""

import asyncio
import socket
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network, collapse_addresses
from pathlib import Path

from veil.errors import ContainerFailed
from veil.host.runtime.machine.leases import INTERFACE
from veil.host.runtime.machine.links import put_address_first
from veil.host.runtime.machine.listening import diagnosis_socket, listening_at
from veil.host.runtime.machine.netns import in_namespace
from veil.host.runtime.machine.nft import load_into
from veil.host.services.state import Uplink

CATCHER = "127.0.0.86", 61986
"""The carrier listens here in the Instance's namespace. Linux picks no such port for a program."""

CARRIER_S = 30.0
"""How long a new Instance waits for the carrier, which may have to start."""


async def set_up(namespace: Path, uplink: Uplink, link: IPv4Address, gateway: IPv4Address) -> None:
    """Gives a new namespace, whose link has the address ``link``, the uplink's. Raises ContainerFailed, NotFound, OSError."""
    await put_address_first(namespace, IPv4Address(uplink.address), link, gateway)
    closed = f"""\
table inet link {{
  chain entering {{
    type filter hook input priority filter;
    iifname "{INTERFACE}" ct direction reply accept
    iifname "{INTERFACE}" drop
  }}
  chain leaving {{
    type nat hook postrouting priority srcnat;
    oifname "{INTERFACE}" snat ip to {link}
  }}
}}
"""
    await load_into(namespace, closed + _catching("uplink", uplink.address, uplink.networks))


async def catch_all(namespace: Path, uplink: Uplink) -> None:
    """Leads the traffic for every address to the carrier from now on. Raises ContainerFailed, NotFound, OSError."""
    await load_into(namespace, _catching("everything", uplink.address, ["0.0.0.0/0"]))


def _catching(table: str, address: str, networks: Iterable[str]) -> str:
    ranges = ", ".join(map(str, collapse_addresses(map(IPv4Network, networks))))
    caught = f"ip daddr {{ {ranges} }} ip daddr != {IPv4Address(address)} ip daddr != 127.0.0.0/8"
    return f"""\
table ip {table} {{
  chain catching {{
    type nat hook output priority -100;
    {caught} meta l4proto {{ tcp, udp }} dnat to {CATCHER[0]}:{CATCHER[1]}
  }}
  chain uncaught {{
    type filter hook output priority filter;
    {caught} drop
  }}
}}
"""


async def wait_for_carrier(namespace: Path) -> None:
    """Returns once the carrier listens, so that a program's first connection is held. Raises ContainerFailed, OSError."""
    with in_namespace(namespace, diagnosis_socket) as kernel:
        try:
            async with asyncio.timeout(CARRIER_S):
                while (socket.IPPROTO_TCP, CATCHER[1]) not in listening_at(kernel, CATCHER[0]):  # noqa: ASYNC110 - another process
                    await asyncio.sleep(0.01)
        except TimeoutError:
            raise ContainerFailed("the node does not serve the Pod's uplink", hint="its operator can run `veil doctor`") from None
