"""Speaks JSON-RPC over kept connections, with many calls in one request, and decides which failures are worth a retry.

An endpoint that accepts no batches, or only shorter ones, gets shorter ones, down to single calls. If an endpoint reports a rate
limit, it gets a *rest*: all callers pause for as long as it asks (:mod:`veil.cluster.chain.endpoints.refusals` tells a rate limit
from other refusals). Providers count each call of a batch, and a long batch can exceed all that they allow in a second, so the
next batch is then shorter.
"""

import asyncio
import logging
from collections.abc import Mapping, Sequence
from ipaddress import ip_address
from itertools import takewhile
from typing import Any, TypeVar
from urllib.parse import urlsplit
from urllib.request import getproxies

import aiohttp
import msgspec

from veil.base.outbound.proxies import ProxyRoute, route_to
from veil.base.outbound.trust import trust_for
from veil.base.types import Clock, SystemClock
from veil.cluster.chain.endpoints import refusals
from veil.cluster.chain.endpoints.deadline import call_deadline
from veil.errors import ChainUnavailable, RequestFailed

Call = tuple[str, Sequence[Any]]
"""A call consists of a method and its parameters."""

RESPONSE_DEADLINE_S = 30.0
"""How long one request may take before the endpoint counts as unreachable."""

ALIVE: Call = ("eth_chainId", [])
"""An endpoint can answer this call however busy it is."""

AWAY_HINT = "start the chain, or set VEIL_CHAIN_RPC to an endpoint that is up"
NO_ENDPOINT_HINT = "is this an RPC endpoint?"
OFTEN_HINT = "use an endpoint with a higher limit, or one of your own"

logger = logging.getLogger(__name__)

BATCH_MAX = 256
"""How many calls one request holds at most."""

LATEST_TRIES_MAX = 4
"""How often the latest state is asked for. An endpoint that keeps no older one loses it when a block arrives during the call."""

REST_FIRST_S = 1.0
"""How long the first rest after a rate limit lasts, if the endpoint names no time. Each further one in a row doubles it."""

REST_MAX_S = 60.0
RETRY_AFTER_MAX_S = 3600.0

REST_WAITED_S = 8.0
"""How long a call waits at most for an endpoint's rest to end. If more of the rest remains, the call fails at once."""

T = TypeVar("T")


class RpcRefused(ChainUnavailable):
    """The endpoint answered with an error: a range too large, a state it no longer has, a contract that reverts.

    ``said`` is its text, ``revert`` what the contract gave with its refusal.
    """

    def __init__(self, method: str, code: int, message: str, revert: bytes = b"") -> None:
        super().__init__(f"{method}: the RPC endpoint says {message!r} (code {code})", hint="see the endpoint's limits")
        self.code = code
        self.said = message
        self.revert = revert


class AskedTooOften(ChainUnavailable):
    """The endpoint wants fewer calls."""


class LogEntry(msgspec.Struct, frozen=True, gc=False, rename="camel"):
    """Holds one log as ``eth_getLogs`` gives it; numbers are hexadecimal text."""

    topics: list[str]
    data: str
    block_number: str
    block_hash: str
    block_timestamp: str | None = None


class Header(msgspec.Struct, frozen=True, rename="camel"):
    """Holds the parts of a block that are used here."""

    number: str
    hash: str
    parent_hash: str
    timestamp: str


class _Error(msgspec.Struct, frozen=True):
    code: int = 0
    message: str = ""
    data: Any = None

    @property
    def revert(self) -> bytes:
        """Returns the contract's data, which some endpoints wrap in an object or precede by a word."""
        data = self.data.get("data") if isinstance(self.data, dict) else self.data
        try:
            return bytes.fromhex(data.rpartition("0x")[2]) if isinstance(data, str) and "0x" in data else b""
        except ValueError:
            return b""


class _Response(msgspec.Struct, frozen=True):
    id: int | str | float | None = None
    result: msgspec.Raw = msgspec.Raw(b"")
    error: _Error | None = None

    @property
    def is_answer(self) -> bool:
        """True if it has a result or an error; other JSON objects have neither."""
        return self.error is not None or len(memoryview(self.result)) > 0


_ANY = msgspec.json.Decoder(list[_Response] | _Response)


class Rpc:
    """Talks to one endpoint. Raises ChainUnavailable when it is unreachable, RpcRefused when it answers with an error.

    ``busy_max_s``: how long a request may take, instead of ``deadline_s``, while the endpoint answers another one.
    """

    def __init__(
        self, url: str, *, deadline_s: float = RESPONSE_DEADLINE_S, busy_max_s: float = 0, clock: Clock | None = None
    ) -> None:
        self.url = url
        parts = urlsplit(url)
        self.name = f"{parts.scheme}://{parts.hostname}" + (f":{parts.port}" if parts.port else "")
        """Messages show this name. It omits the URL's path, in which many providers put a secret."""
        self.is_local = _is_loopback(parts.hostname or "")
        self._deadline_s = deadline_s
        self._busy_max_s = busy_max_s
        self._session: aiohttp.ClientSession | None = None  # noqa: TID251 - VEIL_CHAIN_RPC
        self.log_blocks_granted = 0
        """The largest number of blocks that the endpoint has searched for logs at once."""
        self.log_blocks_refused: int | None = None
        """How many blocks the smallest range had that the endpoint refused."""
        self._batch_max = BATCH_MAX
        self._at_once = BATCH_MAX
        """How many calls are sent at once. A rate limit lowers this number, and each success raises it by one."""
        self._clock = clock or SystemClock()
        self._rests = 0
        """How many rate limits the endpoint has reported in a row."""
        self._rest_until_s = float("-inf")
        """When the endpoint's rest ends, by the monotonic clock."""
        self.answered_s = float("-inf")
        """When it last answered, by the monotonic clock."""

    async def close(self) -> None:
        """Closes the connections; the next call opens them again."""
        session = self._session
        self._session = None
        if session is not None:
            await session.close()

    async def call(self, kind: type[T], method: str, *params: Any) -> T:
        """Makes one call, and returns its result as ``kind``."""
        return (await self._answer(method, params)).value(kind)

    async def find(self, kind: type[T], method: str, *params: Any) -> T | None:
        """Makes one call whose result may be null."""
        return (await self._answer(method, params)).optional(kind)

    async def _answer(self, method: str, params: Sequence[Any]) -> RpcAnswer:
        for _ in range(LATEST_TRIES_MAX):
            answer = await self._alone(method, params)
            if not _lost_latest((method, params), answer):
                break
        return answer

    async def _alone(self, method: str, params: Sequence[Any]) -> RpcAnswer:
        reply = await self._post({"jsonrpc": "2.0", "id": 0, "method": method, "params": params})
        if isinstance(reply, list):
            raise ChainUnavailable(f"{self.name}: several answers to one call", hint=NO_ENDPOINT_HINT)
        return RpcAnswer(self.name, reply, method)

    async def batch(self, calls: Sequence[Call]) -> list[RpcAnswer]:
        """Makes several calls in one request; each answer is read on its own, as one may fail without the others.

        If one call fails because the endpoint has lost the latest state, all are repeated: callers compare the answers with each
        other.
        """
        for _ in range(LATEST_TRIES_MAX):
            answers = await self._in_chunks(calls)
            if not any(map(_lost_latest, calls, answers)):
                break
        return answers

    async def _in_chunks(self, calls: Sequence[Call]) -> list[RpcAnswer]:
        answers: list[RpcAnswer] = []
        while len(answers) < len(calls):
            chunk = calls[len(answers) : len(answers) + self._at_once]
            try:
                if self._batch_max == 1:
                    answers += await asyncio.gather(*(self._alone(*call) for call in chunk))
                else:
                    answers += await self._batch_call(chunk[: self._batch_max])
            except AskedTooOften:
                if len(chunk) == 1:
                    raise
                self._at_once = max(1, len(chunk) // 4)
            else:
                self._at_once = min(self._at_once + 1, BATCH_MAX)
        return answers

    async def _batch_call(self, calls: Sequence[Call]) -> list[RpcAnswer]:
        """Sends one batch, and returns its answers. If it is refused as too long, returns the first ones and halves the next.

        Endpoints refuse with one error, with a list of one error (geth), with an error for each call, or by leaving answers out.
        """
        reply = await self._post(
            [{"jsonrpc": "2.0", "id": i, "method": method, "params": params} for i, (method, params) in enumerate(calls)]
        )
        by_id = {str(response.id): response for response in reply} if isinstance(reply, list) else {}
        responses = [by_id.get(str(index), _Response()) for index in range(len(calls))]
        messages = [response.error.message for response in (reply if isinstance(reply, list) else [reply]) if response.error]
        if not all(response.is_answer for response in responses) or any(map(refusals.is_about_the_batch, messages)):
            self._batch_max = max(1, min(self._batch_max, len(calls) // 2))
            logger.info(
                "%s refuses a batch of %d calls (%s)", self.name, len(calls), messages[0] if messages else "answers are missing"
            )
            responses = list(takewhile(lambda response: response.is_answer and response.error is None, responses))
        return [RpcAnswer(self.name, response, method) for response, (method, _) in zip(responses, calls, strict=False)]

    async def _post(self, body: Any) -> list[_Response] | _Response:
        await self._wait_out_rest()
        data = msgspec.json.encode(body)
        try:
            try:
                status, headers, text = await self._exchange(data)
            except aiohttp.ServerDisconnectedError, ConnectionResetError:
                # Endpoints close connections that were idle, perhaps in this moment.
                status, headers, text = await self._exchange(data)
        except (TimeoutError, OSError, aiohttp.ClientError, RequestFailed) as error:
            cause = str(error) or (f"nothing came in {self._deadline_s:g} s" if isinstance(error, TimeoutError) else repr(error))
            raise ChainUnavailable(f"the chain's endpoint {self.name} does not answer: {cause}", hint=AWAY_HINT) from error
        reply = self._read(status, headers, text)
        self.answered_s = self._clock.monotonic_s()
        return reply

    def _read(self, status: int, headers: Mapping[str, str], text: bytes) -> list[_Response] | _Response:
        """Returns the JSON-RPC answers in an HTTP one. Raises AskedTooOften, or ChainUnavailable if there are none."""
        reply: list[_Response] | _Response | None
        try:
            reply = _ANY.decode(text)
        except msgspec.DecodeError, UnicodeDecodeError:
            reply = None
        responses = reply if isinstance(reply, list) else [] if reply is None else [reply]
        errors = [response.error for response in responses if response.error is not None]
        rate_limit = next((error.message for error in errors if refusals.is_asked_too_often(error.code, error.message)), "")
        if status in refusals.TOO_OFTEN_STATUSES or rate_limit:
            self._begin_rest(refusals.retry_after_s(headers.get("Retry-After", ""), self._clock.now_s()))
            raise AskedTooOften(
                f"{self.name} wants fewer calls: {rate_limit or refusals.first_words(text) or f'HTTP {status}'}", hint=OFTEN_HINT
            )
        if status == refusals.TOO_LARGE_STATUS and not errors:
            return _Response(error=_Error(status, refusals.first_words(text) or "the request is too large"))
        if reply is None or not all(response.is_answer for response in responses):
            description = f"HTTP {status}: {refusals.first_words(text) or 'nothing'}"
            raise ChainUnavailable(f"{self.name} gives no JSON-RPC answer, but {description}", hint=refusals.hint(status))
        self._rests = 0
        return reply

    def _begin_rest(self, wanted_s: float) -> None:
        """Begins a rest. ``wanted_s`` is how long the endpoint asked for, or 0 if it did not say."""
        self._rests = min(self._rests + 1, 16)
        rest_s = min(wanted_s, RETRY_AFTER_MAX_S) or min(REST_FIRST_S * 2 ** (self._rests - 1), REST_MAX_S)
        now_s = self._clock.monotonic_s()
        level = logging.WARNING if now_s > self._rest_until_s + REST_MAX_S else logging.DEBUG  # not for each of many in a row
        self._rest_until_s = now_s + rest_s
        logger.log(level, "%s wants fewer calls: pausing for %.0f s", self.name, rest_s)

    async def _wait_out_rest(self) -> None:
        """Waits until the endpoint's rest ends. Raises AskedTooOften if that would take longer than REST_WAITED_S."""
        left_s = self._rest_until_s - self._clock.monotonic_s()
        if left_s > REST_WAITED_S:
            raise AskedTooOften(f"{self.name} wants no calls for {left_s:.0f} s more", hint=OFTEN_HINT)
        if left_s > 0:
            await asyncio.sleep(left_s)

    async def _exchange(self, data: bytes) -> tuple[int, Mapping[str, str], bytes]:
        """Sends one request within its deadline. Raises TimeoutError, OSError, aiohttp.ClientError."""
        async with call_deadline(self._deadline_s, self._busy_max_s, self._ask_short):
            return await self._send(data)

    async def _ask_short(self) -> None:
        method, params = ALIVE
        await self._send(msgspec.json.encode({"jsonrpc": "2.0", "id": 0, "method": method, "params": params}))

    async def _send(self, data: bytes) -> tuple[int, Mapping[str, str], bytes]:
        if self._session is None:
            reads_netrc = not self.is_local and not getproxies().keys() & {"http", "https"}  # else aiohttp chooses a proxy
            self._session = aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=None), trust_env=reads_netrc)  # noqa: TID251 - VEIL_CHAIN_RPC
        proxy, proxy_headers, login = ProxyRoute(None, None, {}) if self.is_local else route_to(self.url)
        headers = {"Content-Type": "application/json", **login}
        trust = trust_for(self.url, proxy)
        async with self._session.post(
            self.url, data=data, headers=headers, ssl=trust, proxy=proxy, proxy_headers=proxy_headers
        ) as response:
            return response.status, response.headers, await response.read()


def _lost_latest(call: Call, answer: RpcAnswer) -> bool:
    _, params = call
    return answer.is_behind and "latest" in params


def _is_loopback(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


class RpcAnswer:
    """Holds one answer whose result is not decoded yet."""

    def __init__(self, endpoint: str, response: _Response, method: str) -> None:
        self._endpoint = endpoint
        self._response = response
        self._method = method

    @property
    def is_behind(self) -> bool:
        """True if the endpoint refused because it lacks a block or its state."""
        return self._response.error is not None and refusals.is_behind(self._response.error.message)

    def value(self, kind: type[T]) -> T:
        """Returns the result. Raises RpcRefused or, when it has another form (or is null), ChainUnavailable."""
        result = self.optional(kind)
        if result is None:
            raise ChainUnavailable(f"{self._endpoint}: {self._method} found nothing", hint="does the endpoint lag?")
        return result

    def optional(self, kind: type[T]) -> T | None:
        """Returns the result, or None where the endpoint says null. Raises as :meth:`value`."""
        if self._response.error is not None:
            error = self._response.error
            raise RpcRefused(self._method, error.code, error.message, error.revert)
        if bytes(memoryview(self._response.result)[:4]) == b"null":
            return None
        try:
            return msgspec.json.decode(self._response.result, type=kind)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise ChainUnavailable(f"{self._endpoint}: {self._method} returned an unexpected result: {error}") from error
