"""Asks the current RPC endpoint, retries while it is unreachable or behind, and translates its errors.

An endpoint is behind if it names a block whose state it does not have yet, or has dropped. Several servers behind one name do
that, and so does anvil while it mines, if it keeps no old states.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import TypeVar

from tenacity import AsyncRetrying, retry_if_exception, wait_random_exponential

from veil.cluster.chain import reverts
from veil.cluster.chain.endpoints import refusals
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import AWAY_HINT, Rpc, RpcRefused
from veil.errors import ChainUnavailable, Refused, VeilError

PATIENCE_S = 5.0
"""How long a request is retried. The time starts again at the first switch away from each endpoint."""

ANSWER_DEADLINE_S = 15.0
"""How long one answer may take if there is another endpoint to ask.

A sole endpoint has its own deadline (:mod:`veil.cluster.chain.endpoints.deadline`).
"""

T = TypeVar("T")


async def reach(endpoints: Endpoints, ask: Callable[[Rpc], Awaitable[T]], *, call: bytes = b"") -> T:
    """Returns what ``ask`` gets from the current endpoint.

    Raises ChainUnavailable, or what the contract's revert of ``call`` means (:mod:`veil.cluster.chain.reverts`).

    If the endpoint is unreachable, the next attempt asks another, if there is one.
    """
    endpoints.require_checked()
    now = asyncio.get_running_loop().time
    begun_s = now()
    left_at_s = dict[Rpc, float]()
    try:
        async for attempt in AsyncRetrying(
            retry=retry_if_exception(_worth_a_retry),
            stop=lambda _: now() >= max(begun_s, *left_at_s.values(), 0) + PATIENCE_S,
            wait=wait_random_exponential(multiplier=0.02, max=2),
            reraise=True,
        ):
            with attempt:
                rpc = endpoints.current()
                try:
                    return await _ask(endpoints, rpc, ask)
                except ChainUnavailable:
                    if endpoints.current() is not rpc:
                        left_at_s.setdefault(rpc, now())
                    raise
    except RpcRefused as error:
        raise translated(error, call) from error
    raise AssertionError("unreachable: AsyncRetrying returns or raises")


async def _ask(endpoints: Endpoints, rpc: Rpc, ask: Callable[[Rpc], Awaitable[T]]) -> T:
    try:
        async with asyncio.timeout(None if endpoints.is_one else ANSWER_DEADLINE_S):
            return await ask(rpc)
    except RpcRefused:
        raise
    except (ChainUnavailable, TimeoutError) as error:
        endpoints.leave(rpc, f"does not answer ({str(error) or type(error).__name__})")
        if isinstance(error, ChainUnavailable):
            raise
        raise ChainUnavailable(
            f"the chain's endpoint {rpc.name} does not answer: nothing came in {ANSWER_DEADLINE_S:g} s", hint=AWAY_HINT
        ) from error


def translated(error: RpcRefused, call: bytes = b"") -> VeilError:
    """Returns the VeilError that an endpoint's refusal stands for."""
    if "insufficient funds" in error.said.lower():
        return Refused(f"the account cannot pay for the gas: {error.said}", hint="send ether to it")
    return reverts.from_refusal(error, call) or error


def is_behind(error: RpcRefused) -> bool:
    """True if the same question may be answered in a moment, or by another server."""
    return refusals.is_behind(error.said)


def _worth_a_retry(error: BaseException) -> bool:
    return is_behind(error) if isinstance(error, RpcRefused) else isinstance(error, ChainUnavailable)
