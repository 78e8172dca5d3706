"""Carries a small member's questions about the members' chain to the seats (:mod:`veil.cluster.light_client`)."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32, UInt

TIP_PROTOCOL = "chain-tip/1"
CALLS_PROTOCOL = "chain-calls/1"

SOURCES_MAX = 5
"""How many seats a small member asks: those of the oldest organisations, which also hold the key shares."""


class ChainTip(Message, frozen=True, tag="veil/chain-tip.1"):
    """Says where a seat's chain is. As a question it repeats the seat's last answer, and the seat waits for a change."""

    block: UInt
    stands: bool = False


class ChainCalls(Message, frozen=True, tag="veil/chain-calls.1"):
    """Holds a JSON list of calls, each a method and its parameters. An answer holds a list of outcomes, compressed by zlib."""

    content: bytes


class ChainSource(Message, frozen=True, tag="veil/chain-source.1"):
    """Names a seat, and its multiaddrs."""

    peer: Bytes32
    addresses: Annotated[tuple[Annotated[str, Meta(max_length=512)], ...], Meta(max_length=8)]


class ChainSources(Message, frozen=True, tag="veil/chain-sources.1"):
    """Holds the seats that a small member asks. It is empty on an outside chain, where the node has endpoints of its own."""

    chain_id: UInt
    seats: Annotated[tuple[ChainSource, ...], Meta(max_length=SOURCES_MAX)]
