"""Parses the host that another party has named, so that Veil and the library that connects agree on what it is.

``127.1``, ``0x7f.1`` and ``2130706433`` are no addresses for Python, and the loopback for the C library. Some clients hand them
to the kernel without asking their resolver, so no rule would see them. They are neither addresses nor names here.
"""

import re
from ipaddress import ip_address

from veil.base.outbound.inside import IpAddress
from veil.errors import Forbidden

NAME_MAX_CHARS = 253

_NAME = re.compile(r"(?:[a-z0-9_-]+\.)*(?![0-9]+\Z|0x[0-9a-f]*\Z)[a-z0-9_-]+")


class Server:
    """Holds an IP address in its usual form, or a DNS name whose last label is no number.

    Raises Forbidden for any other ``text``.
    """

    __slots__ = ("address", "host")

    address: IpAddress | None
    """None for a name."""
    host: str
    """What a resolver is asked: ASCII in lower case, with a final dot if ``text`` has one."""

    def __init__(self, text: str) -> None:
        try:
            self.address = ip_address(text)
        except ValueError:
            self.address = None
        self.host = _name(text) if self.address is None else str(self.address)

    def __str__(self) -> str:
        return self.host.removesuffix(".")


def _name(text: str) -> str:
    try:
        name = text.encode("idna").decode().lower() if len(text.removesuffix(".")) <= NAME_MAX_CHARS else ""
    except UnicodeError:
        name = ""
    if not _NAME.fullmatch(name.removesuffix(".")):
        raise Forbidden(
            f"{text[:NAME_MAX_CHARS]!r} is neither a host name nor an IP address in its usual form",
            hint="write a DNS name, or an address such as 203.0.113.7",
        )
    return name
