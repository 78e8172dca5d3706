"""The virtual node joins a stand-in's link with the uplink of its remote Pod. When either ends, both are opened again."""

import asyncio
import contextlib
from collections.abc import Callable

import aiohttp
import msgspec

from veil.base.concurrency.loops import Backoff
from veil.client.execs import open_socket
from veil.client.kinds import PODS
from veil.client.kubeconfig import KubeConfig
from veil.errors import Unavailable, VeilError
from veil.features.virtual_node.kinds import remote_name
from veil.features.virtual_node.network.link import FROM_HOST, RULES, StandInRules, end_when_silent, piece
from veil.host.uplink.frames import PROTOCOL
from veil.host.uplink.sockets import until_one_ends

PIECE_BYTES = 1 << 18
ATTACH_AGAIN_S = (0.25, 5.0)
"""The pause before the next try, at first and at most. :meth:`Junction.attach_soon` cuts it short."""


class Junction:
    """Serves the links of the Pod ``uid``, one at a time. It calls ``changed`` when :attr:`is_linked` changes."""

    def __init__(self, veil: KubeConfig, uid: str, rules: Callable[[], StandInRules], changed: Callable[[], None]) -> None:
        self._veil = veil
        self._name = remote_name(uid)
        self._rules = rules
        self._changed = changed
        self._link: asyncio.StreamWriter | None = None
        self._uplink: aiohttp.ClientWebSocketResponse | None = None
        self._started = asyncio.Event()
        self._news = asyncio.Event()
        self._outdated = asyncio.Event()
        self._turn = asyncio.Lock()
        self.is_linked = False
        self.problem = ""
        """Why the uplink is not attached."""

    @property
    def has_stand_in(self) -> bool:
        return self._link is not None

    def attach_soon(self) -> None:
        """Notes that the remote Pod exists, and may just have got its host."""
        self._started.set()
        self._news.set()

    def review_rules(self) -> None:
        self._outdated.set()

    def close(self) -> None:
        if self._link is not None:
            self._link.transport.abort()

    async def serve(self, reader: asyncio.StreamReader, link: asyncio.StreamWriter) -> None:
        """Serves a link in place of any other, until it or the uplink ends."""
        self.close()
        self._link = link
        async with self._turn:
            try:
                await until_one_ends(self._send_rules(link), self._to_host(reader), self._attach(link), link.wait_closed())
            finally:
                self._link = None if self._link is link else self._link
                self._uplink = None
                self._set_linked(False)

    def _set_linked(self, is_linked: bool) -> None:
        if is_linked != self.is_linked:
            self.is_linked = is_linked
            self.problem = ""
            self._changed()

    async def _send_rules(self, link: asyncio.StreamWriter) -> None:
        sent = None
        while True:
            self._outdated.clear()
            if (rules := self._rules()) != sent:
                link.write(piece(RULES, msgspec.json.encode(sent := rules)))
                await link.drain()
            await self._outdated.wait()

    async def _to_host(self, reader: asyncio.StreamReader) -> None:
        """Copies the stand-in's bytes to the uplink. That is attached by then, because the host sends first."""
        while (data := await reader.read(PIECE_BYTES)) and self._uplink is not None:
            await self._uplink.send_bytes(data)

    async def _attach(self, link: asyncio.StreamWriter) -> None:
        await self._started.wait()
        backoff = Backoff(*ATTACH_AGAIN_S)
        path = PODS.path(self._veil.namespace, self._name, "uplink")
        while True:
            self._news.clear()
            try:
                async with open_socket(self._veil, path, protocol=PROTOCOL) as self._uplink:
                    end_when_silent(self._uplink.get_extra_info("socket"))
                    while (message := await self._uplink.receive()).type is aiohttp.WSMsgType.BINARY:
                        link.write(piece(FROM_HOST, message.data))
                        self._set_linked(True)
                        await link.drain()
                    if message.type is aiohttp.WSMsgType.TEXT:
                        raise Unavailable(message.data)
            except (VeilError, aiohttp.ClientError) as error:
                self.problem = str(error)
            if self.is_linked:
                return
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(backoff.failed()):
                    await self._news.wait()
