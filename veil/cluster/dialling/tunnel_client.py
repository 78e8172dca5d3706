"""Opens a stream through a member's tunnel (:mod:`veil.cluster.dialling.tunnel`), and presents it as a socket."""

import asyncio
import functools
import logging
import re
import select
import socket
import ssl
import time
from contextlib import suppress
from http import HTTPStatus

from veil.base.concurrency.retries import retrying
from veil.base.concurrency.task_set import TaskSet, cancel_and_wait
from veil.base.outbound.failures import why_answered, why_failed
from veil.base.outbound.hosts import Hosts
from veil.base.outbound.proxies import proxy_for
from veil.base.outbound.sessions import Requests
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.tunnel import CHUNK_BYTES, NOT_LISTENING, PATH, TIMINGS, TOKEN_BYTES, MemberService, StreamTiming
from veil.errors import Forbidden, LimitExceeded, RequestFailed

log = logging.getLogger(__name__)

CONNECT_S = 4.0
OPEN_S = 8.0
"""How long a connection may take, and how long the whole first request."""

REQUEST_S = 120.0
"""How long a request may take on a slow line."""

KEPT_S = 50.0
"""How long an idle connection is kept. haproxy ends one after 60 s."""

IDLE_PAUSE_S = 1.0
"""How long a request takes at least if it leaves bytes behind, or delivers none. Else a lying tunnel would keep a caller busy."""

_TOKEN = re.compile(rb"[0-9a-f]{%d}" % (2 * TOKEN_BYTES))
_HEADERS = {"Content-Type": "application/octet-stream"}
_FAILURES = (RequestFailed, Forbidden, LimitExceeded, TimeoutError, ValueError)
_LOOPBACK = ("127.0.0.0/8", "::1")

_streams = TaskSet()


class _Ended(Exception):
    """The other end has closed the stream."""


async def open_stream(address: MachineAddress, service: MemberService) -> socket.socket:
    """Returns a socket that leads to a member's service until either end closes it. Raises ConnectionError with the reason."""
    if not address.is_valid:
        raise ConnectionError("that is no address of a tunnel")
    is_name = not re.fullmatch(r"[0-9.]+|.*:.*", address.host)
    hosts = Hosts(() if is_name else _LOOPBACK, private=True)  # a member's name must not lead to this machine itself
    requests = Requests(hosts, connect_s=CONNECT_S, silence_s=TIMINGS[service].silence_s, kept_s=KEPT_S)
    try:
        token = await _open(requests, address, service)
        outer, inner = socket.socketpair()
    except BaseException:
        await requests.close()
        raise
    outer.setblocking(False)
    inner.setblocking(False)
    _streams.start(_TunnelStream(requests, f"https://{address}{PATH}{token}/", inner, TIMINGS[service]).run())
    return outer


async def _open(requests: Requests, address: MachineAddress, service: MemberService) -> str:
    url = f"https://{address}{PATH}{service}"
    try:
        async with asyncio.timeout(OPEN_S), requests.request("POST", url, headers=_HEADERS, trust=_unchecked_tls()) as answer:
            body = await answer.read(max_bytes=CHUNK_BYTES)
    except _FAILURES as error:
        raise ConnectionError(why_failed(url, error)) from None  # its text can have the proxy's login
    if answer.status == HTTPStatus.OK and _TOKEN.fullmatch(body):
        return body.decode()
    if body == NOT_LISTENING:
        raise ConnectionRefusedError(f"the tunnel at {address} answers, but that service does not run behind it")
    setting = " (VEIL_SITE_CERTIFICATE there)" if answer.status >= HTTPStatus.INTERNAL_SERVER_ERROR and proxy_for(url) else ""
    raise ConnectionError(f"no tunnel answers at {address}: {why_answered(url, answer)}{setting}")


class _TunnelStream:
    """Copies between the socket ``local`` and the stream at ``url``."""

    def __init__(self, requests: Requests, url: str, local: socket.socket, timing: StreamTiming) -> None:
        self._timing = timing
        self._requests = requests
        self._url = url
        self._local = local

    async def run(self) -> None:
        directions = [asyncio.create_task(self._upload()), asyncio.create_task(self._download())]
        try:
            is_last_wait = False
            wait = functools.partial(asyncio.wait, directions, timeout=self._timing.linger_s, return_when=asyncio.FIRST_COMPLETED)
            while not (ended := (await wait())[0]):
                if is_last_wait:
                    raise RequestFailed("the tunnel does not accept the last bytes")
                is_last_wait = self._has_hung_up()
            ended.pop().result()
        except _FAILURES as error:
            log.info("a stream through a tunnel broke: %s", why_failed(self._url, error))
        finally:
            await cancel_and_wait(*directions)
            self._local.close()
            await self._requests.close()

    def _has_hung_up(self) -> bool:
        """True if the local end has closed, even with bytes that are still unread."""
        poll = select.poll()
        poll.register(self._local, select.POLLHUP)
        return bool(poll.poll(0))

    async def _upload(self) -> None:
        """Returns when the local end has closed, and all its bytes have arrived."""
        offset = 0
        try:
            await self._post("up/0")  # opens this direction's connection before a handshake waits for it
            while data := await self._receive():
                while data:
                    began_s = time.monotonic()
                    taken = _count_in(await self._post(f"up/{offset}", data), offset, offset + len(data))
                    if taken < offset + len(data):
                        await _pause_since(began_s)
                    data = data[taken - offset :]
                    offset = taken
        except _Ended:
            await asyncio.Future()  # the last bytes may still be on their way down
        with suppress(_Ended):
            await self._post_once("end", b"")

    async def _receive(self) -> bytes:
        try:
            return await asyncio.get_running_loop().sock_recv(self._local, self._timing.chunk_bytes)
        except ConnectionResetError:
            return b""

    async def _download(self) -> None:
        """Returns when the other end has closed, and all its bytes have arrived."""
        offset = 0
        with suppress(_Ended):
            while True:
                began_s = time.monotonic()
                data = await self._post(f"down/{offset}")
                if not data or not await self._deliver(data, offset):
                    await _pause_since(began_s)
                offset += len(data)

    async def _deliver(self, data: bytes, offset: int) -> bool:
        """Gives the local end its bytes; False if it has closed. While it does not read, repeated polls keep the stream open."""
        sending = asyncio.create_task(self._send(data))
        try:
            while not (await asyncio.wait([sending], timeout=self._timing.poll_s))[0]:
                await self._post(f"down/{offset}")
            return sending.result()
        finally:
            await cancel_and_wait(sending)

    async def _send(self, data: bytes) -> bool:
        try:
            await asyncio.get_running_loop().sock_sendall(self._local, data)
        except OSError:  # the other direction ends the stream
            return False
        return True

    async def _post(self, path: str, data: bytes = b"") -> bytes:
        retry = retrying(RequestFailed, TimeoutError, within_s=self._timing.retry_s, first_s=0.05, most_s=2.0)
        answer: bytes = await retry(self._post_once, path, data)
        return answer

    async def _post_once(self, path: str, data: bytes) -> bytes:
        url = self._url + path
        request = self._requests.request("POST", url, headers=_HEADERS, data=data, trust=_unchecked_tls())
        async with asyncio.timeout(REQUEST_S), request as answer:
            body = await answer.read(max_bytes=CHUNK_BYTES)
        if answer.status == HTTPStatus.GONE:
            raise _Ended
        if answer.status != HTTPStatus.OK:
            raise RequestFailed(why_answered(url, answer))
        return body


async def _pause_since(began_s: float) -> None:
    await asyncio.sleep(began_s + IDLE_PAUSE_S - time.monotonic())


def _count_in(body: bytes, least: int, most: int) -> int:
    if not re.fullmatch(rb"[0-9]{1,20}", body) or not least <= int(body) <= most:
        raise RequestFailed("the tunnel confirms other bytes than were sent")
    return int(body)


@functools.cache
def _unchecked_tls() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
