"""A seat answers small members from its own copy of the members' chain."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from veil.base.concurrency.slots import NamespaceSlots
from veil.base.types import PeerId
from veil.cluster.chain.endpoints.rpc import Rpc, RpcAnswer, RpcRefused
from veil.cluster.light_client.calls import METHODS, Outcome, RpcCall, pack_outcomes, refusal, unpack_calls
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import ChainUnavailable, Forbidden
from veil.model.store.projection import Projection
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.light_client import ChainTip

HOLD_S = 40.0
"""How long a seat holds a question about its tip open while nothing changes. An idle small member asks once in this time."""

LOOK_S = 3.0
"""How often a seat checks for a standstill while it holds a question open. A new block wakes it at once."""

CALLS_AT_ONCE = 6
CALLS_MAX_S = 30.0


class SeatAnswers:
    """Answers small members' questions about the tip, and makes their RPC calls.

    ``rpc`` returns this machine's endpoint. ``stands`` returns True while the chain stands, and None while that is not known.
    """

    def __init__(self, projection: Projection, rpc: Callable[[], Rpc], stands: Callable[[], bool | None]) -> None:
        self._projection = projection
        self._rpc = rpc
        self._stands = stands
        self._slots = NamespaceSlots(CALLS_AT_ONCE, "a small member's call")
        self.serve_tip = CheckedHandler(any_member, self._answer_tip)
        self.serve_calls = CheckedHandler(self._check_calls, self._make_calls)

    async def _answer_tip(self, request: AdmittedRequest[bytes]) -> bytes:
        """Answers as soon as the tip differs from the one in the question, and after HOLD_S at the latest."""
        known_tip = decode(request.body, ChainTip)
        changed = asyncio.Event()
        unsubscribe = self._projection.subscribe(changed.set)
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(HOLD_S):
                    while self._tip() in (known_tip, None):
                        changed.clear()
                        with suppress(TimeoutError):
                            await asyncio.wait_for(changed.wait(), LOOK_S)
        finally:
            unsubscribe()
        if (tip := self._tip()) is None:
            raise ChainUnavailable("this node does not know whether its chain is current")
        return encode(tip)

    def _tip(self) -> ChainTip | None:
        block = self._projection.tip()
        stands = self._stands()
        return None if block is None or stands is None else ChainTip(block=block.number, stands=stands)

    async def _check_calls(self, sender: PeerId, payload: bytes) -> tuple[NodeRow, list[RpcCall]]:
        if (node := self._projection.members().get(sender)) is None:
            raise Forbidden("only members read the chain")
        return node, unpack_calls(payload)

    async def _make_calls(self, request: tuple[NodeRow, list[RpcCall]]) -> bytes:
        """Makes the calls here. Organisations take turns, so that none holds up the small members of another."""
        node, calls = request
        async with self._slots.hold(node.organisation, at_most_s=CALLS_MAX_S):
            answers = iter(await self._rpc().batch([(call.method, call.params) for call in calls if call.method in METHODS]))
            outcomes = [_outcome(next(answers)) if call.method in METHODS else refusal("no such method") for call in calls]
            return await asyncio.to_thread(pack_outcomes, outcomes)


def _outcome(answer: RpcAnswer) -> Outcome:
    try:
        result: Any = answer.optional(object)
    except RpcRefused as error:
        return {"error": {"code": error.code, "message": error.said, "data": f"0x{error.revert.hex()}"}}
    return {"result": result}
