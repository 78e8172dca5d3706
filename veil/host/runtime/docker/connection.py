"""Sends requests to the Docker API over its unix socket, and turns its errors into Veil's.

Source: Docker Engine API 1.41, which podman serves too.
"""

import asyncio
import json
import struct
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp

from veil.errors import Conflict, ContainerFailed, NotFound
from veil.host.runtime.sockets import unreachable_error

API_VERSION = (1, 41)
"""The driver speaks this version, unless the daemon's oldest version is newer."""

CONNECT_TIMEOUT_S = 5.0
CALL_TIMEOUT_S = 60.0
MESSAGE_MAX_CHARS = 300
_HEADER = struct.Struct(">BxxxL")

STDERR = 2
"""The stream number of what was written to stderr; all others are stdout's."""


class DockerConnection:
    """Sends requests to one socket.

    Raises RuntimeUnavailable when no daemon answers; NotFound, Conflict, ContainerFailed for what it answers.
    """

    def __init__(self, socket: Path) -> None:
        self.socket = socket
        self._session = aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(socket), limit=0))  # noqa: TID251 - VEIL_DOCKER_SOCKET
        self._path = ""

    async def close(self) -> None:
        await self._session.close()

    async def path(self) -> str:
        """Returns what all requests' paths begin with: the version of the API.

        The daemon is asked once for as long as it answers.
        """
        if not self._path:
            timeout = aiohttp.ClientTimeout(total=CALL_TIMEOUT_S, sock_connect=CONNECT_TIMEOUT_S)
            async with self._session.get("http://docker/version", timeout=timeout) as response:
                least = (await response.json(content_type=None)).get("MinAPIVersion") or "0.0"
            major, minor = max(API_VERSION, tuple(map(int, least.split("."))))
            self._path = f"/v{major}.{minor}"
        return self._path

    async def call(
        self,
        method: str,
        path: str,
        *,
        query: Mapping[str, str] | None = None,
        body: Any = None,
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> Any:
        """Sends one request and returns its JSON answer; None when it has none."""
        async with self.open(method, path, query=query, body=body, timeout_s=timeout_s) as response:
            text = await response.read()
            is_json = response.content_type == "application/json" or text[:1] in (b"{", b"[")  # podman does not always say
            return json.loads(text) if text and is_json else None

    @asynccontextmanager
    async def open(
        self,
        method: str,
        path: str,
        *,
        query: Mapping[str, str] | None = None,
        body: Any = None,
        data: Any = None,
        headers: Mapping[str, str] | None = None,
        timeout_s: float | None = None,
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Sends one request and yields its answer, to be read as it comes. Without ``timeout_s`` it has no deadline."""
        timeout = aiohttp.ClientTimeout(total=timeout_s, sock_connect=CONNECT_TIMEOUT_S)
        try:
            async with self._session.request(
                method,
                f"http://docker{await self.path()}{path}",
                params=query,
                json=body,
                data=data,
                headers=headers,
                timeout=timeout,
            ) as response:
                if response.status >= 400:
                    raise _error(response.status, await response.read())
                yield response
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            self._path = ""
            raise unreachable_error(self.socket, "the Docker API", "VEIL_DOCKER_SOCKET", repr(error)) from error


async def frames(stream: aiohttp.StreamReader | asyncio.StreamReader) -> AsyncIterator[tuple[int, bytes]]:
    """Yields pieces of output with the number of their stream (the API's multiplexed format), to the end."""
    while True:
        head = await stream.read(_HEADER.size)
        while head and len(head) < _HEADER.size:
            more = await stream.read(_HEADER.size - len(head))
            if not more:
                return
            head += more
        if not head:
            return
        number, size = _HEADER.unpack(head)
        yield number, await stream.readexactly(size)


def _error(code: int, text: bytes) -> NotFound | Conflict | ContainerFailed:
    try:
        message = str(json.loads(text).get("message", ""))
    except ValueError, AttributeError:
        message = text.decode(errors="replace")
    message = message.strip()[:MESSAGE_MAX_CHARS] or f"HTTP {code}"
    if code == 404:
        return NotFound(message, hint="create it first")
    if code == 409:
        return Conflict(message, hint="try again in a moment")
    return ContainerFailed(message, hint="check its command and the daemon's log")
