"""The API's client on asyncio: for the controllers (over their unix socket), for `veil dev`, for tests.

Asks the same as :class:`veil.client.blocking.BlockingClient` does. Safe for concurrent use within one event loop.
"""

import asyncio
import io
from collections.abc import AsyncGenerator, AsyncIterator
from typing import Any, Self

import aiohttp
import msgspec

from veil.base.concurrency.task_set import cancel_and_wait
from veil.client import requests
from veil.client._verbs import async_stream, async_verb
from veil.client.answers import Change, change_of, error_of
from veil.client.blocking import REQUEST_TIMEOUT_S, WATCH_QUIET_MAX_S, unavailable
from veil.client.connections import ALIVE_PATH, LIFE_TIMES
from veil.client.connectors import CONNECT_TIMEOUT_S, connector
from veil.client.kinds import Obj, Resource
from veil.client.kubeconfig import KubeConfig
from veil.client.requests import USER_AGENT, Call
from veil.errors import NotFound, VeilError


class ApiClient:
    """Raises the errors that the API answers with; NodeUnavailable when it does not answer, Untrusted for a wrong certificate."""

    def __init__(self, config: KubeConfig) -> None:
        self._config = config
        self._session: aiohttp.ClientSession | None = None  # noqa: TID251 - the user names the node
        self._living: asyncio.Task[None] | None = None
        """One question for a sign of life, for all requests that wait."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def close(self) -> None:
        await cancel_and_wait(self._living)
        if self._session is not None:
            await self._session.close()
            self._session = None

    # verbs

    get = async_verb(requests.get)
    list = async_verb(requests.listing)
    create = async_verb(requests.create)
    update = async_verb(requests.update)
    apply = async_verb(requests.apply)
    patch = async_verb(requests.patch)
    delete = async_verb(requests.delete)
    fits = async_verb(requests.fits)
    logs = async_stream(requests.logs)

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        """As :meth:`get`, None when there is no such object."""
        try:
            return await self.get(resource, name, namespace)
        except NotFound:
            return None

    async def watch(
        self,
        resource: Resource,
        namespace: str = "",
        *,
        since: str = "",
        labels: str = "",
        fields: str = "",
        timeout_s: float = 0,
    ) -> AsyncGenerator[Change]:
        """One watch, bookmarks included; ends when the server ends it, which it does after ``timeout_s`` if that is given.

        Raises Conflict when ``since`` is too old: list again.
        """
        call = requests.watching(
            resource, namespace, since=since, labels=labels, fields=fields, bookmarks=True, timeout_s=timeout_s
        )
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_S, sock_read=WATCH_QUIET_MAX_S)
        try:
            async with self._request(call, timeout) as response:
                await _require_success(response)
                async for line in _lines(response.content):
                    yield change_of(line)
        except (aiohttp.ClientError, OSError) as error:
            raise unavailable(self._config, error) from error

    # transport

    async def _pieces(self, call: Call) -> AsyncIterator[bytes]:
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_S)
        try:
            async with self._request(call, timeout) as response:
                await _require_success(response)
                async for piece in response.content.iter_any():
                    yield piece
        except (aiohttp.ClientError, OSError) as error:
            raise unavailable(self._config, error) from error

    async def send(self, call: Call) -> Obj:
        """One request, its JSON answer. It may take as long as the node gives signs of life (:mod:`veil.client.connections`)."""
        attempts = 0

        async def count(request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
            """Counts the attempts: aiohttp repeats a PUT or a DELETE whose connection broke, and raises the last error."""
            nonlocal attempts
            attempts += 1
            return await handler(request)

        answering = asyncio.create_task(self._answer(call, count))
        try:
            while not (await asyncio.wait([answering], timeout=REQUEST_TIMEOUT_S))[0]:
                if self._living is None or self._living.done():
                    self._living = asyncio.create_task(self._require_life())
                await asyncio.shield(self._living)
            return await answering
        except VeilError as error:
            if attempts == 1 or call.method == "GET":
                raise
            broken = ConnectionError(f"the connection broke, and a second try ended with: {error.message}")
            raise unavailable(self._config, broken, open_end=True) from error
        except aiohttp.ClientConnectorCertificateError as error:
            raise unavailable(self._config, error.certificate_error) from error
        except (TimeoutError, aiohttp.ClientError, OSError) as error:
            is_unsent = attempts == 1 and isinstance(error, aiohttp.ClientConnectorError | aiohttp.ConnectionTimeoutError)
            asked = call.method != "GET" and not is_unsent
            raise unavailable(self._config, error, open_end=asked) from error
        finally:
            answering.cancel()
            await asyncio.wait([answering])

    async def _answer(self, call: Call, middleware: aiohttp.ClientMiddlewareType) -> Obj:
        async with self._request(call, aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_S), middleware) as response:
            await _require_success(response)
            answer: Obj = msgspec.json.decode(await response.read())
            return answer

    async def _require_life(self) -> None:
        """Raises TimeoutError, or what else keeps the node from answering."""
        timeout = aiohttp.ClientTimeout(total=LIFE_TIMES * REQUEST_TIMEOUT_S)
        async with self._request(Call(method="GET", path=ALIVE_PATH), timeout) as response:
            await response.read()

    def _request(self, call: Call, timeout: aiohttp.ClientTimeout, *middlewares: aiohttp.ClientMiddlewareType) -> Any:
        headers = {
            "Accept": call.accept,
            "Content-Type": call.content_type,
            "User-Agent": USER_AGENT,
        } | self._config.authorization
        base = "http://localhost" if self._config.socket else self._config.server
        body = None if call.body is None else io.BytesIO(call.body)
        return self._open().request(
            call.method,
            base + call.target,
            data=body,
            headers=[*headers.items(), *call.headers],
            timeout=timeout,
            middlewares=middlewares,
        )

    def _open(self) -> aiohttp.ClientSession:  # noqa: TID251 - the user names the node
        if self._session is None:
            self._session = aiohttp.ClientSession(connector=connector(self._config))  # noqa: TID251 - the user names the node
        return self._session


async def _lines(content: aiohttp.StreamReader) -> AsyncIterator[bytes]:
    """Yields whole lines of any length. aiohttp's own end at 128 KiB, and an object may be larger."""
    begun: list[bytes] = []
    async for piece in content.iter_any():
        *ends, rest = piece.split(b"\n")
        for end in ends:
            yield b"".join([*begun, end])
            begun = []
        begun.append(rest)


async def _require_success(response: aiohttp.ClientResponse) -> None:
    if response.status >= 400:
        raise error_of(response.status, await response.read())
