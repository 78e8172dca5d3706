"""Reads and writes where machines of the chain are reached: HOST:PORT, and behind a slash the port of a tunnel.

A machine that only dials out has the empty address.
"""

import re

from veil.cluster.dialling.address import PORT_MAX, MachineAddress

HOST_AND_PORT = r"(\[[0-9a-fA-F:.]{2,45}\]|[0-9A-Za-z._-]{1,253}):([0-9]{1,5})"

_ADDRESS = re.compile(HOST_AND_PORT + r"(?:/([1-9][0-9]{0,4}))?")


def with_port(host: str, port: int) -> str:
    """Returns HOST:PORT, unless ``host`` is an address already."""
    if is_address(host):
        return host
    return f"[{host.strip('[]')}]:{port}" if ":" in host else f"{host}:{port}"


def write_address(machine: MachineAddress, port: int) -> str:
    if not machine.host:
        return ""
    return with_port(machine.host, port) + (f"/{machine.tunnel_port}" if machine.tunnel_port else "")


def is_address(text: str) -> bool:
    return bool(read_address(text)[0].host)


def read_address(text: str) -> tuple[MachineAddress, int]:
    """Returns the machine, and its chain's port. The machine has no host unless ``text`` is an address."""
    if match := _ADDRESS.fullmatch(text):
        machine = MachineAddress(match[1].strip("[]"), int(match[3] or 0))
        if machine.is_valid and int(match[2]) <= PORT_MAX:
            return machine, int(match[2])
    return MachineAddress(""), 0


def as_claim(address: str) -> str:
    """Returns what CometBFT tells its peers of ``address``.

    CometBFT refuses a peer whose host it cannot resolve, and a machine behind a proxy may resolve no outside name. But it reads
    only what follows ``://``. So an address that is more or less than HOST:PORT stands before that.
    """
    return address if re.fullmatch(HOST_AND_PORT, address) else f"{address}://0.0.0.0:1"


def in_claim(claim: str) -> str:
    return claim.partition("://")[0]
