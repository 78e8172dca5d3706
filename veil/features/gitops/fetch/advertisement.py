"""Parses a Git server's list of refs, and writes the request for it, in protocols 0 and 2 and for any transport."""

from collections.abc import Sequence
from io import BytesIO
from typing import NamedTuple

from dulwich.client import (
    build_ls_refs_request_v2,
    extract_object_format_from_capabilities,
    negotiate_protocol_version,
    read_pkt_refs_v1,
    read_pkt_refs_v2,
    read_server_capabilities,
)
from dulwich.protocol import Protocol, pkt_line

from veil.features.gitops.fetch.refs import PEELED

SERVICE = b"# service="
FLUSH = b"0000"
DELIMITER = b"0001"


class Greeting(NamedTuple):
    """Holds the result of a server's first message: all its refs (protocol 0), or our request for some (protocol 2)."""

    refs: dict[str, str]
    ask: bytes = b""


def greeting(data: bytes, prefixes: Sequence[str]) -> Greeting:
    """Parses a server's first message. Raises an exception of dulwich's or ValueError if it is malformed."""
    protocol = _reading(data)
    first = protocol.read_pkt_line()
    if first is not None and first.startswith(SERVICE):
        protocol.read_pkt_line()  # the flush after it
    else:
        protocol.unread_pkt_line(first)
    if negotiate_protocol_version(protocol) == 2:
        capabilities = read_server_capabilities(protocol.read_pkt_seq())
        command, arguments = build_ls_refs_request_v2(
            capabilities, extract_object_format_from_capabilities(capabilities), [prefix.encode() for prefix in prefixes]
        )
        return Greeting({}, b"".join([*map(pkt_line, command), DELIMITER, *map(pkt_line, arguments), FLUSH]))
    refs, _ = read_pkt_refs_v1(protocol.read_pkt_seq())
    return Greeting({name.decode(errors="replace"): value.decode() for name, value in refs.items()})


def answer(data: bytes) -> dict[str, str]:
    """Returns the refs that were asked for."""
    refs, _, peeled = read_pkt_refs_v2(_reading(data).read_pkt_seq())
    ids = {name.decode(errors="replace"): value.decode() for name, value in refs.items() if value is not None}
    return ids | {name.decode(errors="replace") + PEELED: value.decode() for name, value in peeled.items()}


def _reading(data: bytes) -> Protocol:
    return Protocol(BytesIO(data).read, lambda _: None)
