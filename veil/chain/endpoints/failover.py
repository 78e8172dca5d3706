"""Uses one of several RPC endpoints of a chain, compares them all, and leaves one that lies, lags or is away.

Nothing that one endpoint says can be checked against anything but itself (an endpoint that leaves out an event and gives an older
``head()`` with it is consistent), so that the others are asked the same: which block is at a height that all have, and what the
registry's ``head()`` is there. Where they contradict each other the majority is believed; where there is none, none is: two
endpoints show a lie, three show the liar.

An endpoint that was left is named in the log and in :attr:`Endpoints.complaints`, and used again once it agrees for a while.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from veil.chain.endpoints.rpc import Call, Header, Rpc, RpcRefused
from veil.concurrency.loops import kept_up
from veil.concurrency.task_set import cancel_and_wait
from veil.errors import ChainUnavailable, ConfigInvalid, HeadMismatch
from veil.types import Address, Clock, SystemClock

logger = logging.getLogger(__name__)

HEAD_CALL = "0x8f7dcfa3"  # head(), checked against the ABI by a test

COMPARE_EVERY_S = 4.0
"""How often endpoints are compared while one of them is in doubt, or all are on this machine."""

COMPARE_BLOCKS = 10
"""In how many blocks they are compared once otherwise: it takes three calls of each."""

COMPARE_DEADLINE_S = 3.0
"""How long an endpoint may take to answer for a comparison; a slower one counts as away."""

SILENCE_MAX_S = 15.0
"""How long the only endpoint may say nothing."""

BUSY_MAX_S = 180.0
"""How long the only endpoint may take for one answer while it gives others."""

LAG_MAX_S = 30.0
"""How much older an endpoint's newest block may be than that of the others."""

LEFT_S = 60.0
"""How long an endpoint that lied is not used again, however well it agrees."""

SETTLED_S = 0.5
"""After how long endpoints that give different heads of one block are asked once more. While some mine a block (anvil does) they
show its state as that of the block before, for some milliseconds."""

FORKS_MAX = 3
"""How often in a row endpoints may show different blocks at one height: during a reorg honest ones do."""

RPC_HINT = "set VEIL_CHAIN_RPC to endpoints of different operators; with three, the node can tell which one lies"


@dataclass(slots=True)
class _EndpointState:
    """Holds what is known of one endpoint. ``complaint`` is empty while it is used or could be."""

    rpc: Rpc
    complaint: str = ""
    until_s: float = 0.0
    """When it may be used again at the earliest."""
    chain: int | None = None
    """The chain id is asked for once, while there is no complaint about the endpoint."""


@dataclass(frozen=True, slots=True)
class _View:
    """Holds what one endpoint says at a height: the block, and the registry's head there (None: it has no state of it)."""

    block: str
    head: str | None


class Endpoints:
    """Chooses among the endpoints at ``urls``, of which the preferred ones come first.

    With a single one nothing is compared and nothing is left.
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
        """Keeps number and time of the first newest block that was seen here."""
        self._block_s = 0.0
        self._clock = clock or SystemClock()
        alone = len(set(urls)) == 1
        self._all = [_EndpointState(_only(url) if alone else Rpc(url)) for url in dict.fromkeys(urls)]
        self._used = self._all[0]
        self.are_unchecked = False
        """True while the endpoints still have to show that they serve the right chain. Nothing else is asked of them then."""
        self._forks = 0
        self._dispute = ""
        self._watching: asyncio.Task[None] | None = None

    @property
    def urls(self) -> list[str]:
        return [one.rpc.url for one in self._all]

    @property
    def is_one(self) -> bool:
        """True if there is no other one to ask."""
        return len(self._all) == 1

    @property
    def are_local(self) -> bool:
        """True if all endpoints are on this machine, where no provider counts calls."""
        return all(one.rpc.is_local for one in self._all)

    @property
    def complaints(self) -> list[str]:
        """Returns what is wrong with endpoints now, one line each; empty when all is well."""
        found = [f"{one.rpc.name} {one.complaint}" for one in self._all if one.complaint]
        return [*found, self._dispute] if self._dispute else found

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

        Raises HeadMismatch while they contradict each other without a majority.
        """
        if self._dispute:
            raise HeadMismatch(self._dispute, hint=RPC_HINT)
        return self.current()

    def leave(self, rpc: Rpc, complaint: str, *, lied: bool = False) -> bool:
        """Switches to another endpoint than ``rpc``. Returns False if there is no better one."""
        state = next(one for one in self._all if one.rpc is rpc)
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
        """Uses the first endpoint without a complaint. False when there is none: the used one stays."""
        if not self._used.complaint:
            return True
        better = next((one for one in self._all if not one.complaint), None)
        if better is None:
            return False
        logger.info("using the RPC endpoint %s", better.rpc.name)
        self._used = better
        return True

    # comparing

    async def start(self) -> None:
        """Finds an endpoint that answers, and goes on comparing all. Raises ChainUnavailable when none does."""
        if len(self._all) == 1 or self._watching is not None:
            return
        await self.compare()
        if self._used.complaint:
            raise ChainUnavailable("no RPC endpoint can be used: " + "; ".join(self.complaints), hint=RPC_HINT)
        self._watching = asyncio.create_task(kept_up("comparing RPC endpoints", self._watch))

    async def close(self) -> None:
        await cancel_and_wait(self._watching)
        for one in self._all:
            await one.rpc.close()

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
        answering = [one for one in self._all if tips[id(one)] is not None]
        chains = Counter(tip[0] for tip in tips.values() if tip is not None)
        fresh: list[tuple[_EndpointState, int]] = []
        newest_s = _reference([tip[2] for tip in tips.values() if tip is not None])
        for one in answering:
            tip = tips[id(one)]
            assert tip is not None
            chain, number, time_s = tip
            if len(chains) > 1 and chain != chains.most_common(1)[0][0]:
                self._complain(one, f"serves chain {chain}", lied=True)
            elif newest_s - time_s > self._lag_max_s:
                self._complain(one, f"lags: its newest block {number} is {newest_s - time_s} s older than another's", lied=False)
            else:
                fresh.append((one, number))
        if fresh:
            number, time_s = max(tip[1:] for tip in tips.values() if tip is not None)
            first, first_s = self._measured = self._measured or (number, time_s)
            self._block_s = (time_s - first_s) / (number - first) if number > first else self._block_s
            await self._agree([one for one, _ in fresh], min(number for _, number in fresh))
        self._choose()

    async def _tip(self, one: _EndpointState) -> tuple[int, int, int] | None:
        """Returns chain id, number and time of the newest block; None when it does not answer."""
        try:
            async with asyncio.timeout(COMPARE_DEADLINE_S):
                calls: list[Call] = [("eth_getBlockByNumber", ["latest", False])]
                newest, *chain = await one.rpc.batch(calls if one.chain and not one.complaint else [*calls, ("eth_chainId", [])])
                header = newest.value(Header)
                one.chain = int(chain[0].value(str), 16) if chain else one.chain
                return one.chain or 0, int(header.number, 16), int(header.timestamp, 16)
        except (ChainUnavailable, TimeoutError, ValueError) as error:
            if not one.complaint:
                self._complain(one, f"does not answer ({str(error) or 'too slow'})", lied=False)
            return None

    async def _agree(self, fresh: list[_EndpointState], height: int) -> None:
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
            self._judge([(one, view.block) for one, view in views], f"shows another block {height} than")
            return
        self._forks = 0
        heads = [(one, view.head) for one, view in views if view.head is not None]
        if len({head for _, head in heads}) > 1:
            self._judge(heads, f"shows other events up to block {height} than")
            return
        self._dispute = ""
        for one, _ in views:
            if one.complaint and self._clock.monotonic_s() >= one.until_s:
                logger.info("the RPC endpoint %s agrees with the others again", one.rpc.name)
                one.complaint = ""

    async def _views(self, asked: Sequence[_EndpointState], height: int) -> list[tuple[_EndpointState, _View]]:
        """Returns the views of the endpoints that answer."""
        views = await asyncio.gather(*(self._view(one, height) for one in asked))
        return [(one, view) for one, view in zip(asked, views, strict=True) if view is not None]

    async def _view(self, one: _EndpointState, height: int) -> _View | None:
        try:
            async with asyncio.timeout(COMPARE_DEADLINE_S):
                header = await one.rpc.call(Header, "eth_getBlockByNumber", hex(height), False)
                where: Any = {"blockHash": header.hash}
                try:
                    head = await one.rpc.call(str, "eth_call", {"to": self._registry, "data": HEAD_CALL}, where)
                except RpcRefused:
                    return _View(header.hash, None)
                return _View(header.hash, head)
        except (ChainUnavailable, TimeoutError) as error:
            logger.debug("%s did not say what is at block %d: %s", one.rpc.name, height, error)
            return None

    def _judge(self, answers: Sequence[tuple[_EndpointState, str | None]], what: str) -> None:
        """Leaves the minority, and believes no endpoint if there is no majority."""
        said, count = Counter(answer for _, answer in answers).most_common(1)[0]
        if 2 * count <= len(answers):
            names = ", ".join(one.rpc.name for one, _ in answers)
            if not self._dispute:
                logger.error("the RPC endpoints %s contradict each other: the node trusts none of them", names)
            self._dispute = f"the RPC endpoints {names} contradict each other: one {what} the others"
            return
        self._dispute = ""
        for one, answer in answers:
            if answer != said:
                self._complain(one, f"{what} {count} others", lied=True)


def _only(url: str) -> Rpc:
    """Returns an endpoint without another that could be asked in its place: it is waited for while it is busy."""
    return Rpc(url, deadline_s=SILENCE_MAX_S, busy_max_s=BUSY_MAX_S)


def _reference(times_s: list[int]) -> int:
    """Returns the time of a newest block that no single endpoint can push up, where there are three or more."""
    ordered = sorted(times_s, reverse=True)
    return ordered[(len(ordered) - 1) // 2] if ordered else 0
