"""Uses one of a chain's RPC endpoints, compares them all, and switches away from one that lies, lags or is unreachable.

A single endpoint can only be checked against itself: one that omits an event and returns a matching older ``head()`` is
consistent. So all endpoints get the same questions: which block is at a height that all have, and what the registry's ``head()``
is there. If they contradict each other, the node believes the majority, and none of them if there is no majority. Two endpoints
reveal a lie, and three reveal the liar.

An endpoint that the node has left is named in the log and in :attr:`Endpoints.complaints`, and used again once it agrees for a
while.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from veil.base.concurrency.loops import restart_on_error
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Address, Clock, SystemClock
from veil.cluster.chain.endpoints.rpc import Call, Header, Rpc, RpcRefused
from veil.errors import ChainUnavailable, ConfigInvalid, HeadMismatch

logger = logging.getLogger(__name__)

HEAD_CALL = "0x8f7dcfa3"  # head(), checked against the ABI by a test

COMPARE_EVERY_S = 4.0
"""How often endpoints are compared while one of them is in doubt, or all are on this machine."""

COMPARE_BLOCKS = 10
"""Otherwise endpoints are compared once in this many blocks, because a comparison takes three calls of each."""

COMPARE_DEADLINE_S = 3.0
"""How long an endpoint may take to answer for a comparison; a slower one counts as unreachable."""

SILENCE_MAX_S = 15.0
"""How long the only endpoint may say nothing."""

BUSY_MAX_S = 180.0
"""How long the only endpoint may take for one answer while it answers other requests."""

LAG_MAX_S = 30.0
"""How much older an endpoint's newest block may be than that of the others."""

LEFT_S = 60.0
"""How long an endpoint that lied stays unused, even if it agrees with the others again."""

SETTLED_S = 0.5
"""How long to wait before asking again, if endpoints return different heads for one block.

While they mine a block, some endpoints (anvil is one) show its state as that of the block before, for some milliseconds.
"""

FORKS_MAX = 3
"""How often in a row endpoints may show different blocks at one height: during a reorg honest ones do."""

RPC_HINT = "set VEIL_CHAIN_RPC to endpoints of different operators; with three, the node can tell which one lies"


@dataclass(slots=True)
class _EndpointState:
    """Holds what is known of one endpoint. ``complaint`` is empty while the endpoint is usable."""

    rpc: Rpc
    complaint: str = ""
    until_s: float = 0.0
    """When it may be used again at the earliest."""
    chain: int | None = None
    """The endpoint's chain id. It is asked for once, and again at each comparison while there is a complaint."""


@dataclass(frozen=True, slots=True)
class _View:
    """Holds what one endpoint says at a height: the block, and the registry's head there (None: it has no state of it)."""

    block: str
    head: str | None


class Endpoints:
    """Chooses among the endpoints at ``urls``, of which the preferred ones come first.

    With a single endpoint, nothing is compared and nothing is switched.
    """

    def __init__(
        self,
        urls: Sequence[str],
        registry: Address,
        *,
        lag_max_s: float = LAG_MAX_S,
        left_s: float = LEFT_S,
        compare_s: float = 0,
        clock: Clock | None = None,
    ) -> None:
        if not urls:
            raise ConfigInvalid("no RPC endpoint is set", hint="set VEIL_CHAIN_RPC to one or more, comma separated")
        self._registry = registry
        self._lag_max_s = lag_max_s
        self._left_s = left_s
        self._compare_s = compare_s
        """How long the pause between comparisons is while nothing is in doubt; with 0, COMPARE_BLOCKS blocks."""
        self._measured: tuple[int, int] | None = None
        """Holds the number and time of the newest block at the first comparison, from which the block time is measured."""
        self._block_s = 0.0
        self._clock = clock or SystemClock()
        alone = len(set(urls)) == 1
        self._all = [_EndpointState(_sole_endpoint(url) if alone else Rpc(url)) for url in dict.fromkeys(urls)]
        self._used = self._all[0]
        self.are_unchecked = False
        """True while the endpoints still have to show that they serve the right chain. Nothing else is asked of them then."""
        self._forks = 0
        self._dispute = ""
        self._watching: asyncio.Task[None] | None = None

    @property
    def urls(self) -> list[str]:
        return [state.rpc.url for state in self._all]

    @property
    def is_one(self) -> bool:
        """True if there is only one endpoint."""
        return len(self._all) == 1

    @property
    def are_local(self) -> bool:
        """True if all endpoints are on this machine, where no provider counts calls."""
        return all(state.rpc.is_local for state in self._all)

    @property
    def complaints(self) -> list[str]:
        """Returns what is wrong with endpoints now, one line each; empty when all is well."""
        lines = [f"{state.rpc.name} {state.complaint}" for state in self._all if state.complaint]
        return [*lines, self._dispute] if self._dispute else lines

    def current(self) -> Rpc:
        """Returns the endpoint to use now, for anything that can be repeated with another. Raises ChainUnavailable."""
        self.require_checked()
        return self._used.rpc

    def to_check(self) -> Rpc:
        """Returns the current endpoint, also while :attr:`are_unchecked`."""
        return self._used.rpc

    def require_checked(self) -> None:
        """Raises ChainUnavailable while :attr:`are_unchecked`."""
        if self.are_unchecked:
            raise ChainUnavailable(
                "this node has not reached its chain since it started", hint="it keeps trying; `veil doctor` says why it fails"
            )

    def trusted(self) -> Rpc:
        """Returns the current endpoint, for answers that are believed.

        Raises HeadMismatch while the endpoints contradict each other without a majority.
        """
        if self._dispute:
            raise HeadMismatch(self._dispute, hint=RPC_HINT)
        return self.current()

    def leave(self, rpc: Rpc, complaint: str, *, lied: bool = False) -> bool:
        """Switches to another endpoint than ``rpc``. Returns False if there is no better one."""
        state = next(candidate for candidate in self._all if candidate.rpc is rpc)
        if len(self._all) == 1:
            return False
        self._complain(state, complaint, lied=lied)
        return self._choose()

    def _complain(self, state: _EndpointState, complaint: str, *, lied: bool) -> None:
        if state.complaint != complaint:
            logger.warning("switching away from the RPC endpoint %s: it %s", state.rpc.name, complaint)
        state.complaint = complaint
        if lied:
            state.until_s = self._clock.monotonic_s() + self._left_s

    def _choose(self) -> bool:
        """Switches to the first endpoint without a complaint if the used one has any. False, with no switch, if there is none."""
        if not self._used.complaint:
            return True
        better = next((state for state in self._all if not state.complaint), None)
        if better is None:
            return False
        logger.info("using the RPC endpoint %s", better.rpc.name)
        self._used = better
        return True

    # comparing

    async def start(self) -> None:
        """Finds an endpoint that answers, and keeps comparing all of them. Raises ChainUnavailable when none does."""
        if len(self._all) == 1 or self._watching is not None:
            return
        await self.compare()
        if self._used.complaint:
            raise ChainUnavailable("no RPC endpoint can be used: " + "; ".join(self.complaints), hint=RPC_HINT)
        self._watching = asyncio.create_task(restart_on_error("comparing RPC endpoints", self._watch))

    async def close(self) -> None:
        await cancel_and_wait(self._watching)
        for state in self._all:
            await state.rpc.close()

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(self._pause_s)
            await self.compare()

    @property
    def _pause_s(self) -> float:
        if self._forks or self.complaints:
            return COMPARE_EVERY_S
        return self._compare_s or (COMPARE_EVERY_S if self.are_local else max(COMPARE_EVERY_S, COMPARE_BLOCKS * self._block_s))

    async def compare(self) -> None:
        """Compares all endpoints once."""
        tips = dict(zip(map(id, self._all), await asyncio.gather(*map(self._tip, self._all)), strict=True))
        answering = [state for state in self._all if tips[id(state)] is not None]
        chains = Counter(tip[0] for tip in tips.values() if tip is not None)
        fresh: list[tuple[_EndpointState, int]] = []
        newest_s = _median_time_s([tip[2] for tip in tips.values() if tip is not None])
        for state in answering:
            tip = tips[id(state)]
            assert tip is not None
            chain, number, time_s = tip
            if len(chains) > 1 and chain != chains.most_common(1)[0][0]:
                self._complain(state, f"serves chain {chain}", lied=True)
            elif newest_s - time_s > self._lag_max_s:
                self._complain(
                    state, f"lags: its newest block {number} is {newest_s - time_s} s older than another's", lied=False
                )
            else:
                fresh.append((state, number))
        if fresh:
            number, time_s = max(tip[1:] for tip in tips.values() if tip is not None)
            self._measured = self._measured or (number, time_s)
            first, first_s = self._measured
            self._block_s = (time_s - first_s) / (number - first) if number > first else self._block_s
            await self._compare_at([state for state, _ in fresh], min(number for _, number in fresh))
        self._choose()

    async def _tip(self, state: _EndpointState) -> tuple[int, int, int] | None:
        """Returns chain id, number and time of the newest block; None when it does not answer."""
        try:
            async with asyncio.timeout(COMPARE_DEADLINE_S):
                calls: list[Call] = [("eth_getBlockByNumber", ["latest", False])]
                newest, *chain = await state.rpc.batch(
                    calls if state.chain and not state.complaint else [*calls, ("eth_chainId", [])]
                )
                header = newest.value(Header)
                state.chain = int(chain[0].value(str), 16) if chain else state.chain
                return state.chain or 0, int(header.number, 16), int(header.timestamp, 16)
        except (ChainUnavailable, TimeoutError, ValueError) as error:
            if not state.complaint:
                self._complain(state, f"does not answer ({str(error) or 'too slow'})", lied=False)
            return None

    async def _compare_at(self, fresh: list[_EndpointState], height: int) -> None:
        """Checks whether all have the same block and the same head() at ``height``."""
        views = await self._views(fresh, height)
        if len({view.head for _, view in views if view.head is not None}) > 1:
            await asyncio.sleep(SETTLED_S)
            views = await self._views(fresh, height)
        blocks = {view.block for _, view in views}
        if len(blocks) > 1:
            self._forks += 1
            if self._forks < FORKS_MAX:
                return
            self._judge([(state, view.block) for state, view in views], f"shows another block {height} than")
            return
        self._forks = 0
        heads = [(state, view.head) for state, view in views if view.head is not None]
        if len({head for _, head in heads}) > 1:
            self._judge(heads, f"shows other events up to block {height} than")
            return
        self._dispute = ""
        for state, _ in views:
            if state.complaint and self._clock.monotonic_s() >= state.until_s:
                logger.info("the RPC endpoint %s agrees with the others again", state.rpc.name)
                state.complaint = ""

    async def _views(self, states: Sequence[_EndpointState], height: int) -> list[tuple[_EndpointState, _View]]:
        """Returns the views of the endpoints that answer."""
        views = await asyncio.gather(*(self._view(state, height) for state in states))
        return [(state, view) for state, view in zip(states, views, strict=True) if view is not None]

    async def _view(self, state: _EndpointState, height: int) -> _View | None:
        try:
            async with asyncio.timeout(COMPARE_DEADLINE_S):
                header = await state.rpc.call(Header, "eth_getBlockByNumber", hex(height), False)
                where: Any = {"blockHash": header.hash}
                try:
                    head = await state.rpc.call(str, "eth_call", {"to": self._registry, "data": HEAD_CALL}, where)
                except RpcRefused:
                    return _View(header.hash, None)
                return _View(header.hash, head)
        except (ChainUnavailable, TimeoutError) as error:
            logger.debug("%s did not say what is at block %d: %s", state.rpc.name, height, error)
            return None

    def _judge(self, answers: Sequence[tuple[_EndpointState, str | None]], what: str) -> None:
        """Leaves the minority, and believes no endpoint if there is no majority."""
        commonest, count = Counter(answer for _, answer in answers).most_common(1)[0]
        if 2 * count <= len(answers):
            names = ", ".join(state.rpc.name for state, _ in answers)
            if not self._dispute:
                logger.error("the RPC endpoints %s contradict each other: the node trusts none of them", names)
            self._dispute = f"the RPC endpoints {names} contradict each other: one {what} the others"
            return
        self._dispute = ""
        for state, answer in answers:
            if answer != commonest:
                self._complain(state, f"{what} {count} others", lied=True)


def _sole_endpoint(url: str) -> Rpc:
    """Returns the client for a sole endpoint. No other could be asked in its place, so the client waits while it is busy."""
    return Rpc(url, deadline_s=SILENCE_MAX_S, busy_max_s=BUSY_MAX_S)


def _median_time_s(times_s: list[int]) -> int:
    """Returns the median time of the endpoints' newest blocks. With three or more, no single endpoint can push it up."""
    ordered = sorted(times_s, reverse=True)
    return ordered[(len(ordered) - 1) // 2] if ordered else 0
