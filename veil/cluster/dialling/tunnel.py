"""Defines the tunnel: one HTTPS port that passes byte streams to a machine's own ports for members.

It uses only POST requests that end, because a proxy that opens TLS may allow no WebSocket and hold back an unfinished answer.
The streams keep their own encryption and prove the member's key. So the outer TLS protects nothing, and no client checks it.

======================  ========================================================================================
``SERVICE``             opens a stream. The answer is its token
``TOKEN/up/OFFSET``     carries the caller's bytes from OFFSET on. The answer is how many have been taken in all
``TOKEN/down/OFFSET``   confirms OFFSET bytes, and waits a while for the next ones
``TOKEN/end``           ends the stream
======================  ========================================================================================

All but the first can be repeated, so a stream outlives a restart of the proxy. A stream that has ended answers 410.
"""

from enum import StrEnum
from ipaddress import IPv4Network, ip_address
from typing import NamedTuple

PATH = "/.well-known/veil-tunnel/1/"

TOKEN_BYTES = 16
CHUNK_BYTES = 256 << 10
"""How much one request or answer carries at most, and so how much passes in each round trip."""

NOT_LISTENING = b"veil: that service does not listen"
"""With the status 503, this tells the tunnel's own answer from a proxy's."""

CALLERS = IPv4Network("127.128.0.0/9")
"""The tunnel connects from one of these addresses for each caller's own. So each service keeps its limits for each address."""


class MemberService(StrEnum):
    """Names what a machine offers other members at one port."""

    MESH = "mesh"
    WORKLOADS = "workloads"
    CHAIN = "chain"
    JOINING = "joining"


class StreamTiming(NamedTuple):
    """Says how long both ends of a stream wait, in seconds."""

    poll_s: float
    """How long the tunnel holds a request. Proxies and load balancers end a silent one after 30 s or more."""
    silence_s: float
    """How long a caller waits for an answer."""
    retry_s: float
    """How long a caller repeats a request before it gives the stream up."""
    abandoned_s: float
    """How long the tunnel keeps a stream without a poll."""
    linger_s: float
    """How long the last bytes of a caller that has closed may take to be read."""
    chunk_bytes: int = CHUNK_BYTES
    """This much has to pass a slow line within ``silence_s``."""


TIMINGS = dict.fromkeys(MemberService, StreamTiming(poll_s=15, silence_s=25, retry_s=30, abandoned_s=35, linger_s=300))
TIMINGS[MemberService.CHAIN] = StreamTiming(poll_s=3, silence_s=9, retry_s=8, abandoned_s=12, linger_s=10, chunk_bytes=48 << 10)
"""The chain learns only from a stream's end that a validator is off, and writes wait until then."""

USUAL_PORTS = {MemberService.MESH: 4001, MemberService.WORKLOADS: 4002, MemberService.CHAIN: 4003, MemberService.JOINING: 4004}


def is_from_tunnel(ip: str) -> bool:
    """True if a connection from ``ip`` has come through this machine's tunnel. The address then says nothing of the caller's."""
    address = ip_address(ip)
    return (getattr(address, "ipv4_mapped", None) or address) in CALLERS
