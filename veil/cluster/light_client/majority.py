"""Asks the seats, and returns only what more than half of them say.

Seats get a block at slightly different times. So the reader first finds the newest block that a majority has, and asks about that
block wherever a call says ``latest``. Honest seats then give the same answer.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec

from veil.base.concurrency.task_set import TaskSet
from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.light_client.calls import SEND, Outcome, RpcCall, pack_calls, refusal, unpack_outcomes
from veil.cluster.light_client.seat import HOLD_S
from veil.cluster.mesh.ports import Mesh
from veil.errors import ChainUnavailable, VeilError
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.light_client import CALLS_PROTOCOL, TIP_PROTOCOL, ChainTip

log = logging.getLogger(__name__)

TIP_DEADLINE_S = HOLD_S + 15.0
CALLS_DEADLINE_S = 120.0
"""How long a seat may take to answer calls. This is enough for the largest answers of three seats on a line of 1 Mbit/s."""

STRAGGLERS_S = 5.0
"""How long the reader waits for further seats once a majority has answered, but not with the same answer."""

ASK_AGAIN_S = 2.0
REST_S = 0.2
"""The pause before the next question about a tip. It limits the traffic with a seat that always answers at once."""

NEWEST = ("latest", "safe", "finalized")
"""These words all mean the newest block, because every block of the members' chain is final."""

DISAGREEMENT = "the state is not available: no majority of the seats gives the same answer"
"""A caller reads this message as a sign of an endpoint that lags, and asks again."""

NOTHING_KNOWN = ChainTip(block=0)


@dataclass(frozen=True, slots=True)
class ConfirmedTip:
    """Holds the newest block that a majority of the seats has, and whether a majority reports a standstill at that block."""

    block: int
    stands: bool


class SeatMajority:
    """Reads the chain through the ``seats``. ``on_block`` is called with the number of each newly confirmed block."""

    def __init__(self, mesh: Mesh, seats: Sequence[PeerId], on_block: Callable[[int], None]) -> None:
        self._mesh = mesh
        self._seats = tuple(seats)
        self._on_block = on_block
        self._tips: dict[PeerId, ChainTip] = {}
        """The last tip of each seat that still answers."""
        self._block = 0
        self._newest_header: tuple[RpcCall, Outcome] | None = None
        """Caches the newest block: the node asks for it every few seconds, and a final block does not change."""
        self._requests = TaskSet()

    @property
    def needed(self) -> int:
        return len(self._seats) // 2 + 1

    @property
    def tip(self) -> ConfirmedTip | None:
        """Returns the confirmed tip; None while no majority of the seats answers."""
        current_tips = [tip for tip in self._tips.values() if tip.block >= self._block]
        if len(current_tips) < self.needed:
            return None
        return ConfirmedTip(self._block, sum(tip.stands and tip.block == self._block for tip in current_tips) >= self.needed)

    @property
    def problem(self) -> str:
        """Says why there is no :attr:`tip`."""
        return f"this small member needs {self.needed} of {len(self._seats)} seats for the chain, and hears {len(self._tips)}"

    async def follow(self) -> None:
        """Keeps the tip current, until it is cancelled."""
        try:
            await asyncio.gather(*map(self._follow_seat, self._seats))
        finally:
            await self._requests.close()

    async def _follow_seat(self, seat: PeerId) -> None:
        while True:
            question = encode(self._tips.get(seat, NOTHING_KNOWN))
            try:
                answer = await self._mesh.request(seat, TIP_PROTOCOL, question, deadline_s=TIP_DEADLINE_S)
                self._tips[seat] = decode(answer, ChainTip)
            except VeilError as error:
                log.debug("%s does not report its chain: %s", peer_id_text(seat), error.message)
                self._tips.pop(seat, None)
                await asyncio.sleep(ASK_AGAIN_S)
                continue
            blocks = sorted((tip.block for tip in self._tips.values()), reverse=True)
            if len(blocks) >= self.needed and blocks[self.needed - 1] > self._block:
                self._block = blocks[self.needed - 1]
                self._on_block(self._block)
            await asyncio.sleep(REST_S)

    async def call(self, calls: Sequence[RpcCall]) -> list[Outcome]:
        """Returns the outcome of each call. Raises ChainUnavailable while no majority answers."""
        if (tip := self.tip) is None:
            raise ChainUnavailable(self.problem)
        pinned_calls = [RpcCall(call.method, _pin_to_block(call.params, tip.block)) for call in calls]
        known_outcomes = [self._known_outcome(call, tip.block) for call in pinned_calls]
        open_calls = [call for call, outcome in zip(pinned_calls, known_outcomes, strict=True) if outcome is None]
        agreed_outcomes = await self._ask_seats(open_calls) if open_calls else []
        header = RpcCall("eth_getBlockByNumber", [hex(tip.block), False])
        if header in open_calls and (outcome := agreed_outcomes[open_calls.index(header)]).get("result"):
            self._newest_header = header, outcome
        answers = iter(agreed_outcomes)
        return [outcome or next(answers) for outcome in known_outcomes]

    def _known_outcome(self, call: RpcCall, block: int) -> Outcome | None:
        if call.method == "eth_blockNumber":
            return {"result": hex(block)}
        return self._newest_header[1] if self._newest_header and self._newest_header[0] == call else None

    async def _ask_seats(self, calls: Sequence[RpcCall]) -> list[Outcome]:
        """Returns as soon as each call has a majority. Slower seats are left to finish, which keeps their streams open."""
        payload = pack_calls(calls)
        waiting = {self._requests.start(self._ask_seat(seat, payload, len(calls))) for seat in self._tips}
        answers: list[list[bytes]] = []
        outcomes: list[Outcome | None] = [None] * len(calls)
        while waiting and None in outcomes:
            patience_s = STRAGGLERS_S if len(answers) >= self.needed else None
            done, waiting = await asyncio.wait(waiting, timeout=patience_s, return_when=asyncio.FIRST_COMPLETED)
            if not done:
                break
            answers += [answer for request in done if not request.cancelled() and (answer := request.result()) is not None]
            outcomes = [self._majority_outcome(call, [answer[index] for answer in answers]) for index, call in enumerate(calls)]
        if None in outcomes and len(answers) < self.needed:
            raise ChainUnavailable(f"only {len(answers)} of {len(self._seats)} seats answered this small member")
        return [outcome or refusal(DISAGREEMENT) for outcome in outcomes]

    async def _ask_seat(self, seat: PeerId, payload: bytes, count: int) -> list[bytes] | None:
        try:
            return unpack_outcomes(await self._mesh.request(seat, CALLS_PROTOCOL, payload, deadline_s=CALLS_DEADLINE_S), count)
        except VeilError as error:
            log.debug("%s does not answer a call: %s", peer_id_text(seat), error.message)
            return None

    def _majority_outcome(self, call: RpcCall, answers: Sequence[bytes]) -> Outcome | None:
        """Returns the majority's outcome, or None.

        For sending a transaction, one seat that accepts it is enough, because the others then answer that they know it already.
        Only its receipt shows that it took effect.
        """
        for answer, count in Counter(answers).most_common():
            if count >= self.needed or (call.method == SEND and answer.startswith(b'{"result":"')):
                return msgspec.json.decode(answer, type=Outcome)
        return None


def _pin_to_block(params: list[Any], block: int) -> list[Any]:
    """Returns the parameters with ``block`` in place of each word for the newest block, also within a filter of logs."""

    def pin(value: Any) -> Any:
        return hex(block) if value in NEWEST else value

    return [{name: pin(value) for name, value in param.items()} if isinstance(param, dict) else pin(param) for param in params]
