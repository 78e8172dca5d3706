"""Reads the address of a database that a dataset's programs may connect to. Pure."""

import re
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from veil.base.outbound.inside import is_local
from veil.model.manifest.network.service_addresses import POOL

PORT_MAX = 65_535

_RESERVED = IPv4Network("240.0.0.0/4")
_HOW_TO_WRITE = "write a workload as NAMESPACE/NAME, or a database as ADDRESS:PORT, such as 10.0.0.5:5432"
_HOW_TO_LISTEN = "let the database listen on this machine's address in your network, and name that"


class DatabaseAddress(NamedTuple):
    """Names one TCP port of one machine."""

    host: IPv4Address
    port: int

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


def database_address(text: str) -> DatabaseAddress:
    """Returns the address in ``HOST:PORT``. Raises ValueError, whose text says what to write instead."""
    if "://" in text or "@" in text:
        raise ValueError("must not be a URL: write only ADDRESS:PORT, and put the login into a file in the dataset's folder")
    if text.startswith("[") or text.count(":") > 1:
        raise ValueError("must not be an IPv6 address, because programs have only IPv4: name the database's IPv4 address")
    name, _, port = text.partition(":")
    if not re.fullmatch(r"[\w.-]+", name) or not re.fullmatch("[0-9]{1,5}", port) or not 0 < int(port) <= PORT_MAX:
        raise ValueError(f"is no workload, and no address with one port from 1 to {PORT_MAX}: {_HOW_TO_WRITE}")
    try:
        host = IPv4Address("127.0.0.1" if name == "localhost" else name)
    except ValueError:
        raise ValueError(
            f"must have an IPv4 address, because a name can lead elsewhere later and programs resolve none outside of their "
            f"namespace: `getent ahostsv4 HOST` prints it; {_HOW_TO_WRITE}"
        ) from None
    if host.is_loopback or host.is_unspecified:
        raise ValueError(f"leads to the program's own container: {_HOW_TO_LISTEN}")
    if is_local(host) or host in _RESERVED or host in POOL:
        raise ValueError("is a link-local, multicast or reserved address: name the address of the database's machine")
    return DatabaseAddress(host, int(port))
