"""Asks a gRPC server once whether it serves, over an existing socket in a container's own network.

It does without grpcio, which makes its own connections, and parses what it reads by C code in the node's process. One question
needs a handful of frames, and of the answer nothing but one message: headers are neither compressed nor read.

Sources: RFC 9113 (frames of HTTP/2), RFC 7541 6.2.2 (literal headers), "GRPC Health Checking Protocol".
"""

import asyncio
import socket
import struct

PATH = "/grpc.health.v1.Health/Check"
SERVING = b"\x08\x01"
"""HealthCheckResponse with the status SERVING."""

ANSWER_MAX_BYTES = 64 << 10
FRAME_MAX_BYTES = 16 << 10
"""No frame is longer than this unless the client asks for more."""

_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_DATA = 0
_HEADERS = 1
_RST_STREAM = 3
_SETTINGS = 4
_PING = 6
_GOAWAY = 7
_END_STREAM = 1
_ACK = 1
_END_HEADERS = 4
_PADDED = 8
_STREAM = 1


async def serves(made: socket.socket, port: int, service: str) -> bool:
    """True if the server behind the connected socket ``made`` says that ``service`` serves; empty means the whole server.

    Raises OSError, and ValueError for a server that speaks another protocol.
    """
    reader, writer = await asyncio.open_connection(sock=made)  # noqa: TID251 - a container's own network
    try:
        writer.write(_question(port, service))
        return await _answer(reader, writer) == SERVING
    except asyncio.IncompleteReadError as error:
        raise ValueError("the server closed the connection") from error
    finally:
        writer.close()


def _question(port: int, service: str) -> bytes:
    """Returns the bytes of the whole request. HealthCheckRequest's only field is the name of the service."""
    name = service.encode()
    message = b"\x0a" + _number(len(name)) + name if name else b""
    headers = {
        ":method": "POST",
        ":scheme": "http",
        ":path": PATH,
        ":authority": f"127.0.0.1:{port}",
        "content-type": "application/grpc",
        "te": "trailers",
        "user-agent": "veil-probe/1",
    }
    literal = b"".join(b"\0" + _text(name) + _text(value) for name, value in headers.items())
    return b"".join(
        (
            _PREFACE,
            _frame(_SETTINGS, 0, 0, b""),
            _frame(_HEADERS, _END_HEADERS, _STREAM, literal),
            _frame(_DATA, _END_STREAM, _STREAM, struct.pack(">BI", 0, len(message)) + message),
        )
    )


async def _answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> bytes:
    """Returns the message of the answer; empty if an error came in its place."""
    body = b""
    left = ANSWER_MAX_BYTES
    while left > 0:
        head = await reader.readexactly(9)
        size = int.from_bytes(head[:3])
        kind = head[3]
        flags = head[4]
        stream = int.from_bytes(head[5:]) & 0x7FFFFFFF
        if size > FRAME_MAX_BYTES:
            raise ValueError("the server does not speak HTTP/2")
        payload = await reader.readexactly(size)
        left = left - 9 - size
        if kind in (_SETTINGS, _PING) and not flags & _ACK:
            writer.write(_frame(kind, _ACK, 0, payload if kind == _PING else b""))
        if kind == _DATA and stream == _STREAM:
            body += payload[1 : size - payload[0]] if flags & _PADDED and payload else payload
        ended = kind in (_DATA, _HEADERS) and stream == _STREAM and flags & _END_STREAM
        if ended or kind in (_RST_STREAM, _GOAWAY) or (len(body) >= 5 and len(body) >= 5 + int.from_bytes(body[1:5])):
            break
    return body[5:]


def _frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


def _text(text: str) -> bytes:
    """Encodes a header's name or value, uncompressed. All are shorter than 127 bytes, so the length takes one byte."""
    return bytes([len(text)]) + text.encode()


def _number(value: int) -> bytes:
    """Encodes a varint: seven bits in each byte, the lowest first."""
    more = value >> 7
    return bytes([value & 0x7F | (0x80 if more else 0)]) + (_number(more) if more else b"")
