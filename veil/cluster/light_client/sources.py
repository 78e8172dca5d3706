"""Stores the seats that a small member asks.

The six words compared at its joining (:mod:`veil.node.founding.words`) cover the first seats. A majority of the seats confirms
each later change.
"""

from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.light_client import SOURCES_MAX, ChainSource, ChainSources

FILE = "small-member"
"""A node is a small member if its directory has this file."""


def sources_in(projection: Projection) -> tuple[ChainSource, ...]:
    """Returns the seats of the oldest organisations, with the addresses that they have published."""
    members = projection.members()
    seats = [members[row.seat] for row in projection.organisations() if row.has_vote and row.seat in members]
    return tuple(ChainSource(peer=seat.peer, addresses=seat.info.addresses if seat.info else ()) for seat in seats[:SOURCES_MAX])


def read_sources(directory: Path) -> ChainSources | None:
    """Returns the stored sources; None unless the node is a small member. Raises WireInvalid, OSError."""
    return decode(path.read_bytes(), ChainSources) if presence.exists(path := directory / FILE) else None


def reads_through_seats(directory: Path) -> bool:
    """True on a small member of a members' chain. Raises WireInvalid, OSError."""
    return (sources := read_sources(directory)) is not None and bool(sources.seats)


def write_sources(directory: Path, sources: ChainSources) -> None:
    """Stores the sources, which marks the node as a small member. Raises OSError."""
    replace_file(directory / FILE, encode(sources))
