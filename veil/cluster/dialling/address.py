"""Reads and writes where a machine is reached, as its operator gives it with --address."""

import re
from typing import NamedTuple

_WITH_PORT = re.compile(r"(?:\[(?P<ip6>[0-9A-Fa-f:.]+)\]|(?P<host>[^:]+)):(?P<port>[1-9][0-9]{0,4})")
_PORT_MAX = 65535


class MachineAddress(NamedTuple):
    """Names a machine, and the port of its tunnel if it has one. A machine that only dials out has no ``host``."""

    host: str
    tunnel_port: int = 0

    def __str__(self) -> str:
        if not self.tunnel_port:
            return self.host
        return f"[{self.host}]:{self.tunnel_port}" if ":" in self.host else f"{self.host}:{self.tunnel_port}"

    @classmethod
    def parse(cls, text: str) -> "MachineAddress":
        """Reads HOST:PORT or [IPV6]:PORT. Any other text is the host, which the caller checks."""
        match = _WITH_PORT.fullmatch(text)
        if match is None or int(match["port"]) > _PORT_MAX:
            return cls(text)
        return cls(match["ip6"] or match["host"], int(match["port"]))
