"""Defines the wire forms of partial decryptions: result, quorum, member, and one field element for each subset and bit.

A partial of a whole result is opened together with that result. A partial of some rows has their bodies folded in and is opened
alone; it ends with a digest that names the result and the rows.
"""

import hashlib
import struct
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from veil.errors import PartialInvalid
from veil.secrecy.fhe.decryption.quorum import Subset, subsets
from veil.secrecy.fhe.decryption.threshold import FIELD, VALUE_BYTES

_HEADER = struct.Struct(">4sBBBHH16s")
_MAGIC = b"VLPD"
_VERSION = 2
_NAME_BYTES = 16

_SOME_ROWS = b"rows"
"""A partial of some rows has this in place of a result's digest, so that neither form passes for the other."""


class RowsPartial(NamedTuple):
    """Holds one member's partial of some rows."""

    rows: bytes
    """Partials of the same rows of the same result have the same digest here."""
    parts: dict[Subset, list[int]]


def pack(result: bytes, quorum: Subset, member: int, parts: Mapping[Subset, Sequence[int]]) -> bytes:
    """Returns the bytes that travel: subset by subset in lexicographic order, row by row. ``result`` is the result's digest."""
    ordered = sorted(parts)
    count = len(parts[ordered[0]])
    header = _HEADER.pack(_MAGIC, _VERSION, member, len(ordered[0]), len(ordered), count, _context(result, quorum))
    return header + b"".join(value.to_bytes(VALUE_BYTES, "big") for subset in ordered for value in parts[subset])


def pack_rows(result: bytes, rows: Sequence[int], quorum: Subset, member: int, parts: Mapping[Subset, Sequence[int]]) -> bytes:
    """Returns the bytes of ``rows`` alone, out of the ``parts`` of all rows of the result with the digest ``result``."""
    chosen = {subset: [values[row] for row in rows] for subset, values in parts.items()}
    name = hashlib.sha256(b"veil/partial-rows/1" + result + struct.pack(f">{len(rows)}H", *rows)).digest()
    return pack(_SOME_ROWS, quorum, member, chosen) + name[:_NAME_BYTES]


def unpack_rows(data: bytes, quorum: Subset, threshold: int, member: int, count: int) -> RowsPartial:
    """Reads a partial of ``count`` rows. Raises PartialInvalid unless it is ``member``'s for that quorum."""
    return RowsPartial(data[-_NAME_BYTES:], unpack(data[:-_NAME_BYTES], _SOME_ROWS, quorum, threshold, member, count))


def unpack(data: bytes, result: bytes, quorum: Subset, threshold: int, member: int, count: int) -> dict[Subset, list[int]]:
    """Returns the field elements by subset. Raises PartialInvalid unless they are ``member``'s for that result and quorum."""
    own_subsets = subsets(quorum, threshold, member)
    if len(data) != _HEADER.size + len(own_subsets) * count * VALUE_BYTES:
        raise PartialInvalid(
            f"member {member} sent partials of {len(data)} bytes", member=member, hint="ask it again, or use another quorum"
        )
    body = data[_HEADER.size :]
    values = [int.from_bytes(body[start : start + VALUE_BYTES], "big") for start in range(0, len(body), VALUE_BYTES)]
    expected = (_MAGIC, _VERSION, member, threshold, len(own_subsets), count, _context(result, quorum))
    if _HEADER.unpack_from(data) != expected or max(values, default=FIELD) >= FIELD:
        raise PartialInvalid(
            f"member {member} sent partials of another result or quorum",
            member=member,
            hint="compare evaluations, then ask it again",
        )
    return {subset: values[place * count : (place + 1) * count] for place, subset in enumerate(own_subsets)}


def _context(result: bytes, quorum: Subset) -> bytes:
    return hashlib.sha256(b"veil/partial/2" + bytes([len(quorum), *quorum]) + result).digest()[:16]
