"""Asks for a block whenever a validator comes or goes, and stores whether it came. A wrong suspicion costs only blocks."""

import asyncio
import logging
from contextlib import suppress
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import Clock
from veil.cluster.members_chain.application import ChainApplication
from veil.cluster.members_chain.mempool import block_request
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.rules.power import has_quorum
from veil.cluster.members_chain.watch.empty_blocks import EmptyBlocks
from veil.cluster.members_chain.watch.probes import PROBE_S, ProbeResults, answers
from veil.cluster.members_chain.watch.verdict import BlockWait, ChainVerdict, read_verdict, service_release
from veil.errors import ChainUnavailable

log = logging.getLogger(__name__)

LOOK_S = 1.0

REST_AFTER_S = 10.0
REST_PAUSES = 3
"""Once nothing has happened for the first, the pauses between looks and between probes are so many times longer.

Probes are most of an idle validator's traffic.
"""

STUCK_S = 120.0
"""After this long, a silent connection counts as stuck.

CometBFT ends one within 105 s, unless a write to it hangs. Meanwhile it refuses that machine, even at a new address.
"""

PROVING_BLOCKS = 2
"""How many blocks it takes to show which validators sign: only the second has the late votes for the first."""


class BlockWatch:
    """Watches for overdue blocks beside the validator with ``key``, for one run of CometBFT.

    Its verdict is stored at ``path``.
    """

    def __init__(
        self, path: Path, key: bytes, application: ChainApplication, comet: CometClient, empty: EmptyBlocks, clock: Clock
    ) -> None:
        self._path = path
        self._own = comet_id(key)
        self._application = application
        self._comet = comet
        self._empty = empty
        self._clock = clock
        self._verdict = read_verdict(path) or ChainVerdict("")
        self._probes = ProbeResults()
        self._validators: dict[str, int] = {}
        self._missing: set[str] = set()
        self._wanted = PROVING_BLOCKS
        self._place: tuple[int, int] | None = None
        self._moved_s = clock.monotonic_s()
        self._wait: BlockWait | None = None
        self._has_asked = False

    async def run(self) -> None:
        while True:
            with suppress(ChainUnavailable):  # CometBFT does not answer while it applies a block
                await self.look()
            await self._pause(LOOK_S)

    async def until_a_connection_blocks(self) -> None:
        """Probes the validators. Returns once a dead connection is stuck, or keeps out a machine that the chain waits for."""
        while True:
            connected = await self._comet.peers()
            if any(peer.quiet_s > STUCK_S for peer in connected):
                return
            peers = [peer for peer in connected if peer.validator in self._validators]
            results = await asyncio.gather(*(answers(peer.address) for peer in peers))
            answered = {peer.id: result for peer, result in zip(peers, results, strict=True)}
            if self._probes.note(await self._comet.peers(), answered) and self._verdict.stopped_at is not None:
                return
            await self._pause(PROBE_S)

    async def _pause(self, pause_s: float) -> None:
        for _ in range(REST_PAUSES):
            await asyncio.sleep(pause_s)
            quiet_s = self._clock.monotonic_s() - max(self._moved_s, self._application.offered_s)
            if quiet_s < REST_AFTER_S or self._wanted or self._wait or self._probes.cut_off:
                return

    async def look(self) -> None:
        head = self._application.head
        cut_off = self._probes.cut_off
        voting = await self._comet.voting()
        peers = await self._comet.peers()
        now_s = self._clock.monotonic_s()
        place = (head.number, voting.at.height)
        is_stopped = self._verdict.stopped_at == head.number
        if self._place not in (None, place):
            self._wait = None
            self._has_asked = False
            self._moved_s = now_s
            is_stopped = False
            self._wanted = max(0, self._wanted - 1)
        self._validators = {comet_id(key): power for key, power in voting.validators.items()}
        self._place = place
        missing = self._validators.keys() - {self._own} - {peer.validator for peer in peers if peer.id not in cut_off}
        if missing != self._missing:
            self._missing = missing
            self._wanted = PROVING_BLOCKS
        if await self._empty.is_due(head, now_s - self._moved_s, self._clock.now_s()):
            self._wanted = max(1, self._wanted)
        if self._wanted and peers and await self._comet.is_catching_up():
            self._wait = None
            self._wanted = PROVING_BLOCKS
        elif self._wanted or voting.has_begun:  # a validator that has begun alone needs the others
            with suppress(ChainUnavailable):  # a full mempool wakes them too
                self._has_asked = self._has_asked or await self._comet.broadcast(block_request(head.number))
            self._wait = self._wait or BlockWait(now_s)
            reaches_quorum = has_quorum(self._validators, self._validators.keys() - missing)
            is_stopped |= self._wait.has_timed_out(voting, now_s, has_quorum=reaches_quorum)
        stopped_at = head.number if is_stopped else None
        self._store(ChainVerdict(service_release(), stopped_at, cut_off, self._application.peer_ahead_s))

    def _store(self, verdict: ChainVerdict) -> None:
        if verdict == self._verdict and presence.exists(self._path):
            return
        if verdict.stopped_at not in (None, self._verdict.stopped_at):
            log.warning("no block follows block %d: see `veil chain status`", verdict.stopped_at)
        replace_file(self._path, msgspec.json.encode(verdict))
        self._verdict = verdict
