"""Packs a list of byte strings into one: for pipes between a node and its children, and for artifacts with several parts.

A frame on a pipe is its length (8 bytes) and then such a list: a count (4 bytes) and for each part its length (8 bytes) and
its bytes.
"""

import struct
from collections.abc import Callable, Sequence

from veil.errors import CiphertextInvalid

FRAME_MAX_BYTES = 1 << 30
PARTS_MAX = 256

_COUNT = struct.Struct(">I")
LENGTH = struct.Struct(">Q")


def pack(parts: Sequence[bytes]) -> bytes:
    """Returns the list as bytes."""
    pieces = [_COUNT.pack(len(parts))]
    for part in parts:
        pieces += [LENGTH.pack(len(part)), part]
    return b"".join(pieces)


def unpack(data: bytes) -> list[bytes]:
    """Returns the parts. Raises CiphertextInvalid unless ``data`` is exactly such a list."""
    try:
        (count,) = _COUNT.unpack_from(data)
        if count > PARTS_MAX:
            raise CiphertextInvalid(f"{count} parts in a frame, at most {PARTS_MAX} are allowed")
        position = _COUNT.size
        parts = []
        for _ in range(count):
            (length,) = LENGTH.unpack_from(data, position)
            position += LENGTH.size
            parts.append(data[position : position + length])
            position += length
    except struct.error as error:
        raise CiphertextInvalid("a frame that ends too early", hint="fetch it again") from error
    if position != len(data):
        raise CiphertextInvalid("a frame of the wrong length", hint="fetch it again")
    return parts


def read_frame(read: Callable[[int], bytes]) -> list[bytes] | None:
    """Returns the next frame of a blocking stream; None at its end. Raises CiphertextInvalid past FRAME_MAX_BYTES."""
    head = _read_exactly(read, LENGTH.size)
    if len(head) < LENGTH.size:
        return None
    (length,) = LENGTH.unpack(head)
    if length > FRAME_MAX_BYTES:
        raise CiphertextInvalid(f"a frame of {length} bytes, at most {FRAME_MAX_BYTES} are allowed")
    body = _read_exactly(read, length)
    return unpack(body) if len(body) == length else None


def framed(parts: Sequence[bytes]) -> bytes:
    """Returns the list as a frame, which :func:`read_frame` reads."""
    body = pack(parts)
    return LENGTH.pack(len(body)) + body


def pieces(parts: Sequence[bytes | Sequence[bytes]]) -> list[bytes]:
    """Returns the pieces that :func:`framed` would join, so that no part is copied. A nested list becomes one packed part."""
    body = _pieces(parts)
    return [LENGTH.pack(sum(map(len, body))), *body]


def _pieces(parts: Sequence[bytes | Sequence[bytes]]) -> list[bytes]:
    chunks = [_COUNT.pack(len(parts))]
    for part in parts:
        content = [part] if isinstance(part, bytes) else _pieces(part)
        chunks += [LENGTH.pack(sum(map(len, content))), *content]
    return chunks


def _read_exactly(read: Callable[[int], bytes], count: int) -> bytes:
    pieces = []
    while count > 0:
        piece = read(count)
        if not piece:
            break
        pieces.append(piece)
        count -= len(piece)
    return b"".join(pieces)
