"""Reads and writes where a machine is reached, as its operator gives it with --address."""

import re
from ipaddress import IPv6Address
from typing import NamedTuple

_WITH_PORT = re.compile(r"(?:\[(?P<ip6>[0-9A-Fa-f:.]+)\]|(?P<host>[^:]+)):(?P<port>[1-9][0-9]{0,4})")
_NAME = re.compile(r"[A-Za-z0-9._-]{1,253}")

PORT_MAX = 65535


class MachineAddress(NamedTuple):
    """Names a machine, and the port of its tunnel if it has one. A machine that only dials out has no ``host``."""

    host: str
    tunnel_port: int = 0

    def __str__(self) -> str:
        if not self.tunnel_port:
            return self.host
        return f"[{self.host}]:{self.tunnel_port}" if ":" in self.host else f"{self.host}:{self.tunnel_port}"

    @property
    def is_valid(self) -> bool:
        """True if the address can stand in a URL or on a terminal as it is. Another member may have written it."""
        if not 0 <= self.tunnel_port <= PORT_MAX:
            return False
        try:
            return IPv6Address(self.host).scope_id is None
        except ValueError:
            return _NAME.fullmatch(self.host) is not None

    @classmethod
    def parse(cls, text: str) -> MachineAddress:
        """Reads HOST:PORT or [IPV6]:PORT. Any other text is the host, which the caller checks."""
        match = _WITH_PORT.fullmatch(text)
        if match is None or int(match["port"]) > PORT_MAX:
            return cls(text)
        return cls(match["ip6"] or match["host"], int(match["port"]))
