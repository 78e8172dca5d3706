"""Holds the answer of a server that another party has named. Each way to read its body needs a bound."""

from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from typing import TypeVar

import aiohttp
import msgspec

from veil.errors import LimitExceeded, RequestFailed, WireInvalid

_CHUNK_BYTES = 1 << 20

T = TypeVar("T")


class ServerAnswer:
    """Holds a status, headers and an unread body. Reading raises LimitExceeded past ``max_bytes``, and RequestFailed."""

    def __init__(self, response: aiohttp.ClientResponse) -> None:
        self.status = response.status
        self.headers = response.headers
        self.__body = response.content

    async def chunks(self, *, max_bytes: int) -> AsyncIterator[bytes]:
        """Yields the body in pieces."""
        size_bytes = 0
        with as_request_failures():
            async for chunk in self.__body.iter_chunked(min(_CHUNK_BYTES, max_bytes + 1)):
                if (size_bytes := size_bytes + len(chunk)) > max_bytes:
                    raise LimitExceeded(f"an answer of over {max_bytes} bytes", hint="use another server")
                yield chunk

    async def read(self, *, max_bytes: int) -> bytes:
        """Returns the whole body."""
        body = bytearray()
        async for chunk in self.chunks(max_bytes=max_bytes):
            body += chunk
        return bytes(body)

    async def decode(self, kind: type[T], *, max_bytes: int) -> T:
        """Returns the body's JSON as a ``kind``. Raises WireInvalid too, which quotes nothing of the body."""
        try:
            return msgspec.json.decode(await self.read(max_bytes=max_bytes), type=kind)
        except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
            raise WireInvalid("an answer that is not the expected JSON", hint="use another server") from error


@contextmanager
def as_request_failures() -> Iterator[None]:
    """Raises RequestFailed for aiohttp's errors. Its cause is the error of :mod:`ssl` if a certificate did not pass."""
    try:
        yield
    except aiohttp.ClientError as error:
        cause = error.certificate_error if isinstance(error, aiohttp.ClientConnectorCertificateError) else error
        raise RequestFailed(str(error) or type(error).__name__, hint="check the server's name and the network") from cause
