"""This module reads and writes frames of SPDY 3.1, as far as kubectl uses them for commands and ports. No I/O happens here.

Source: the SPDY protocol, draft 3.1 (framing layer and the dictionary of its headers).
"""

import struct
import zlib
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from veil.errors import WireInvalid

DATA = 0
SYN_STREAM = 1
SYN_REPLY = 2
RST_STREAM = 3
PING = 6
GOAWAY = 7
"""The kinds of frames. All but DATA are SPDY's numbers of control frames, which leave 0 free."""

FIN = 1
"""The flag of a stream's last frame in one direction."""

CANCEL = 5
FRAME_MAX_BYTES = 1 << 20
HEADERS_MAX_BYTES = 1 << 16

_VERSION = 3
_CONTROL = 0x8000
_WORDS = (  # noqa: SIM905 - a list would be a page long
    "options head post put delete trace accept accept-charset accept-encoding accept-language accept-ranges age allow "
    "authorization cache-control connection content-base content-encoding content-language content-length content-location "
    "content-md5 content-range content-type date etag expect expires from host if-match if-modified-since if-none-match if-range "
    "if-unmodified-since last-modified location max-forwards pragma proxy-authenticate proxy-authorization range referer "
    "retry-after server te trailer transfer-encoding upgrade user-agent vary via warning www-authenticate method get status"
).split()
_PHRASES = (*_WORDS, "200 OK", "version", "HTTP/1.1", "url", "public", "set-cookie", "keep-alive", "origin")
_REST = (
    "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505"
    "203 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized403 Forbidden"
    "404 Not Found500 Internal Server Error501 Not Implemented503 Service Unavailable"
    "Jan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 "
    "Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,application/xml,application/xhtml+xml,"
    "text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8charset=iso-8859-1,utf-,*,enq=0."
)
DICTIONARY = b"".join(struct.pack(">I", len(phrase)) + phrase.encode() for phrase in _PHRASES) + _REST.encode()
"""The zlib dictionary with which the compression of headers starts."""


class SpdyFrame(NamedTuple):
    """Holds one frame. ``stream`` is 0 where a frame is about the whole connection."""

    kind: int
    stream: int = 0
    data: bytes = b""
    headers: Mapping[str, str] = {}
    is_last: bool = False


class Frames:
    """Turns the bytes of one connection into frames and back. Headers of one direction are compressed as one text."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._inflate = zlib.decompressobj(zdict=DICTIONARY)
        self._deflate = zlib.compressobj(zdict=DICTIONARY)

    def feed(self, data: bytes) -> Iterator[SpdyFrame]:
        """Takes ``data``, and yields the frames that are whole by now. Raises WireInvalid."""
        self._buffer += data
        while len(self._buffer) >= 8:
            first, sized = struct.unpack_from(">II", self._buffer)
            flags = sized >> 24
            size = sized & 0xFFFFFF
            if size > FRAME_MAX_BYTES:
                raise WireInvalid(f"a frame of {size} bytes, FRAME_MAX_BYTES is {FRAME_MAX_BYTES}")
            if len(self._buffer) < 8 + size:
                return
            payload = bytes(self._buffer[8 : 8 + size])
            del self._buffer[: 8 + size]
            if first >> 31:
                yield self._control(first & 0xFFFF, flags, payload)
            else:
                yield SpdyFrame(DATA, first, payload, is_last=bool(flags & FIN))

    def _control(self, kind: int, flags: int, payload: bytes) -> SpdyFrame:
        try:
            stream = 0 if kind in (PING, GOAWAY) or len(payload) < 4 else struct.unpack_from(">I", payload)[0] & 0x7FFFFFFF
            headers = self._headers(payload[10:]) if kind == SYN_STREAM else {}
        except (struct.error, zlib.error, UnicodeDecodeError) as error:
            raise WireInvalid(f"a SPDY frame cannot be read: {error}") from error
        return SpdyFrame(kind, stream, payload, headers, is_last=kind == SYN_STREAM and bool(flags & FIN))

    def _headers(self, packed: bytes) -> dict[str, str]:
        block = self._inflate.decompress(packed, HEADERS_MAX_BYTES)
        if self._inflate.unconsumed_tail:
            raise WireInvalid(f"headers over HEADERS_MAX_BYTES={HEADERS_MAX_BYTES}")
        texts = []
        offset = 4
        for _ in range(2 * struct.unpack_from(">I", block)[0]):
            (size,) = struct.unpack_from(">I", block, offset)
            texts.append(block[offset + 4 : offset + 4 + size].decode())
            offset += 4 + size
        return dict(zip(texts[::2], texts[1::2], strict=True))

    def reply(self, stream: int) -> bytes:
        """Returns the frame that accepts a stream."""
        headers = self._deflate.compress(struct.pack(">I", 0)) + self._deflate.flush(zlib.Z_SYNC_FLUSH)
        return control(SYN_REPLY, struct.pack(">I", stream) + headers)


def data(stream: int, content: bytes, *, is_last: bool = False) -> bytes:
    return struct.pack(">II", stream, (FIN if is_last else 0) << 24 | len(content)) + content


def reset(stream: int) -> bytes:
    return control(RST_STREAM, struct.pack(">II", stream, CANCEL))


def control(kind: int, payload: bytes) -> bytes:
    return struct.pack(">HHI", _CONTROL | _VERSION, kind, len(payload)) + payload
