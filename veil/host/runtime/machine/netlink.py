"""Writes and reads the messages by which a process asks the kernel about links, routes and firewall tables.

A request takes microseconds, where a program that sends the same request takes milliseconds, and much longer on a busy machine.
A socket speaks for the network namespace of the thread that made it. Source: netlink(7).
"""

import errno
import os
import socket
import struct
from collections.abc import Iterator
from typing import NamedTuple

ACK = 0x4
DUMP = 0x300
CREATE = 0x400
CREATE_NEW = 0x600
"""NLM_F_CREATE with NLM_F_EXCL: the request fails for what is there already."""

BUFFER_BYTES = 1 << 16

_REQUEST = 0x1
_DUMP_INTERRUPTED = 0x10
_ERROR = 2
_DONE = 3
_HEADER = struct.Struct("=IHHII")
_ATTRIBUTE = struct.Struct("=HH")


class NetlinkMessage(NamedTuple):
    """A request or an answer. Of the requests that are sent together, those with ACK or DUMP are waited for."""

    kind: int
    body: bytes
    flags: int = ACK


def open_socket(protocol: int) -> socket.socket:
    """Returns a socket that does not wait for answers: the kernel has them ready when a request was sent. Raises OSError."""
    return socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, protocol)


def ask(kernel: socket.socket, *requests: NetlinkMessage) -> list[NetlinkMessage]:
    """Sends requests in one piece, and returns their answers. Blocks while the kernel carries them out.

    Raises OSError for the first that failed, after which the socket may hold answers to the others; InterruptedError if a list
    changed while it was read.
    """
    kernel.send(b"".join(map(_packed, requests)))
    waiting = sum(bool(request.flags & ACK or request.flags & DUMP == DUMP) for request in requests)
    answers = []
    is_whole = True
    while waiting:
        for message in messages(kernel.recv(BUFFER_BYTES)):
            is_whole = is_whole and not message.flags & _DUMP_INTERRUPTED
            if message.kind not in (_ERROR, _DONE):
                answers.append(message)
            elif code := -struct.unpack_from("=i", message.body)[0]:
                raise OSError(code, os.strerror(code))
            else:
                waiting -= 1
    if not is_whole:
        raise InterruptedError(errno.EINTR, "the list changed while it was read")
    return answers


def messages(received: bytes) -> Iterator[NetlinkMessage]:
    """Yields the messages of one datagram."""
    at = 0
    while at + _HEADER.size <= len(received):
        length, kind, flags, _, _ = _HEADER.unpack_from(received, at)
        yield NetlinkMessage(kind, received[at + _HEADER.size : at + length], flags)
        at += max(_HEADER.size, _aligned(length))


def attribute(kind: int, value: bytes | str | int) -> bytes:
    """Returns one attribute. Text ends with a zero, and a number has 32 bits in the machine's order."""
    if isinstance(value, str):
        value = value.encode() + b"\0"
    elif isinstance(value, int):
        value = struct.pack("=I", value)
    return _ATTRIBUTE.pack(_ATTRIBUTE.size + len(value), kind) + value.ljust(_aligned(len(value)), b"\0")


def attributes(packed: bytes) -> dict[int, bytes]:
    """Returns the values of attributes, by their kinds."""
    values = {}
    offset = 0
    while offset + _ATTRIBUTE.size <= len(packed):
        length, kind = _ATTRIBUTE.unpack_from(packed, offset)
        values[kind] = packed[offset + _ATTRIBUTE.size : offset + length]
        offset += max(_ATTRIBUTE.size, _aligned(length))
    return values


def _packed(request: NetlinkMessage) -> bytes:
    return _HEADER.pack(_HEADER.size + len(request.body), request.kind, request.flags | _REQUEST, 0, 0) + request.body


def _aligned(length: int) -> int:
    return length + 3 & ~3
