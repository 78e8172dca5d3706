"""Lets an endpoint on this machine say when it has a new block, so that the informer need not ask twenty times a second.

What the endpoint says here only makes the informer poll; everything is read and checked as without it. An endpoint that accepts
no WebSocket at its URL is simply polled. Source: ``eth_subscribe`` with ``newHeads``,
https://geth.ethereum.org/docs/interacting-with-geth/rpc/pubsub
"""

import asyncio
import logging

import aiohttp
import msgspec

from veil.base.concurrency.loops import Backoff
from veil.base.outbound.trust import trust_for
from veil.cluster.chain.events.pace import PollPace

logger = logging.getLogger(__name__)

SUBSCRIBE = {"jsonrpc": "2.0", "id": 0, "method": "eth_subscribe", "params": ["newHeads"]}

AGAIN_FIRST_S = 1.0
AGAIN_MAX_S = 600.0
"""The pauses between attempts grow to this: most endpoints that refuse once always do."""

CLOSE_S = 0.1
"""How long the endpoint may take to agree that the connection ends."""

MESSAGE_MAX_BYTES = 1 << 20


class _Head(msgspec.Struct):
    number: str


class _Params(msgspec.Struct):
    result: _Head


class _Notification(msgspec.Struct):
    params: _Params


class _Subscribed(msgspec.Struct):
    result: str


async def hear_new_heads(url: str, pace: PollPace) -> None:
    """Tells ``pace`` of each block that the endpoint announces. Runs until it is cancelled."""
    backoff = Backoff(AGAIN_FIRST_S, AGAIN_MAX_S)
    while True:
        try:
            async with aiohttp.ClientSession() as session:  # noqa: TID251 - VEIL_CHAIN_RPC
                await _listen(session, url, pace, backoff)
        except (OSError, TimeoutError, aiohttp.ClientError, TypeError, ValueError) as error:
            logger.debug("the endpoint announces no blocks, so it is polled: %s", type(error).__name__)
        await asyncio.sleep(backoff.failed())


async def _listen(session: aiohttp.ClientSession, url: str, pace: PollPace, backoff: Backoff) -> None:  # noqa: TID251 - VEIL_CHAIN_RPC
    """Raises TypeError when the connection ends, and ValueError for a refusal or a message of another form."""
    timeout = aiohttp.ClientWSTimeout(ws_close=CLOSE_S)
    async with session.ws_connect(url, ssl=trust_for(url), timeout=timeout, max_msg_size=MESSAGE_MAX_BYTES) as socket:
        await socket.send_json(SUBSCRIBE)
        msgspec.json.decode(await socket.receive_str(), type=_Subscribed)
        with pace.announcements():
            while True:
                notification = msgspec.json.decode(await socket.receive_str(), type=_Notification)
                pace.announce(int(notification.params.result.number, 16))
                backoff.reset()
