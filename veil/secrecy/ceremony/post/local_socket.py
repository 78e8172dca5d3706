"""Defines how a ceremony's command talks with its own node: in frames, on a socket that only the node's user can open.

The socket is apart from the API's, whose requests also come from token holders, the console and controllers. The command can have
the node do one thing: ask a member for a piece of a post.
"""

import asyncio
import struct
from enum import IntEnum

from veil.errors import WireInvalid

SOCKET = "key.sock"
"""In the node's directory. A longer name than that of the API's socket could be too long for the kernel."""

_HEAD = struct.Struct(">BI")


class PostFrame(IntEnum):
    """Says what a frame carries. The command sends the first two, and the node answers each with one of the others."""

    ASK = 1
    """A member's peer ID, then the question."""
    PING = 2
    """Nothing. The answer shows that the node runs."""
    ANSWER = 3
    """What the member answered."""
    UNREACHED = 4
    """Why the member did not answer, as text."""
    TOO_LARGE = 5
    """The member answered with more than a piece."""


async def send_frame(writer: asyncio.StreamWriter, kind: PostFrame, body: bytes = b"") -> None:
    writer.write(_HEAD.pack(kind, len(body)) + body)
    await writer.drain()


async def receive_frame(reader: asyncio.StreamReader, max_bytes: int) -> tuple[int, bytes]:
    """Returns a frame's kind and body. Raises EOFError or OSError when the connection ends, WireInvalid past ``max_bytes``."""
    kind, size_bytes = _HEAD.unpack(await reader.readexactly(_HEAD.size))
    if size_bytes > max_bytes:
        raise WireInvalid(f"a frame of {size_bytes} bytes; at most {max_bytes} are accepted")
    return kind, await reader.readexactly(size_bytes)
