"""A node works with the active key epoch, with the next one as soon as it is announced, and with the last one for a while.

The chain says which epoch is active (:meth:`veil.model.store.projection.Projection.active_epoch`). A newer one is loaded while
the active one still works, so that nothing has to be fetched or started in the moment in which it takes over; the one before
stays for OVERLAP_S, because rounds and key requests that were begun in it are still under way. There are never more than two
evaluators: the next epoch is loaded once the last one's has ended.

An epoch is loaded only once the gate admits it (:mod:`veil.node.epochs.gate`), and all other parts get their epochs from here.

Nothing here falls back: while a part of the active epoch is missing, :attr:`EpochKeeper.problem` says which, the node's
condition shows it, and placement waits. A member whose evaluator cannot be had, whose share does not open, or whose journal is
not the one that took its share, works with the epoch all the same, and abstains from decisions.
"""

import asyncio
import logging
from collections.abc import Callable

from veil.base.processes.memory import give_back
from veil.base.types import Digest
from veil.errors import VeilError
from veil.model.store.projection import Projection
from veil.model.store.rows import EpochRow
from veil.node.conditions.health import ConditionVerdict
from veil.node.epochs.gate import EpochGate
from veil.node.epochs.loading import EpochLoader, LoadedEpoch
from veil.secrecy.placement.ports import EpochParts

log = logging.getLogger(__name__)

OVERLAP_S = 60.0
"""How long the last epoch's parts stay after it was retired: rounds begun in it end well within, appends mostly."""

SHARE_LOST = ("JournalLost", "SealingKeyMissing", "ShareInvalid")
PERMANENT_REASONS = (*SHARE_LOST, "ClassUnreachable")
"""Why a member abstains from all decisions of an epoch."""

NOT_ACCEPTED = "EpochNotAccepted"


class EpochKeeper:
    """Keeps the key epochs loaded.

    :meth:`sync` is level-triggered: it makes the chain's active epoch the working one, and prepares the next.
    """

    def __init__(
        self, *, projection: Projection, gate: EpochGate, loader: EpochLoader, on_parts: Callable[[EpochParts | None], None]
    ) -> None:
        self._projection = projection
        self._gate = gate
        self._loader = loader
        self._on_parts = on_parts
        self._loaded: dict[Digest, LoadedEpoch] = {}
        self._working: Digest | None = None
        self._last: Digest | None = None
        self._last_until_s = 0.0
        self._next: EpochRow | None = None
        self._next_problem = ""
        self._refused: list[EpochRow] = []
        self.error: VeilError | None = None
        """The error behind :attr:`problem`, if there is one."""
        self.problem = "no key epoch was read from the chain yet"

    @property
    def parts(self) -> EpochParts | None:
        """Returns the parts of the active epoch."""
        return self._parts_of(self._working)

    @property
    def next_parts(self) -> EpochParts | None:
        """Returns the parts of the epoch that is prepared; None while there is none or it is not complete."""
        return self._parts_of(self._next.digest) if self._next is not None else None

    @property
    def last_parts(self) -> EpochParts | None:
        """Returns the parts of the epoch before, for OVERLAP_S after it was retired."""
        return self._parts_of(self._last)

    @property
    def evaluator_pid(self) -> int:
        """Returns the process id of the active epoch's `veil-evald`; 0 while there is none."""
        working = self._loaded.get(self._working) if self._working is not None else None
        return working.member.pid if working is not None and working.member is not None else 0

    @property
    def fhe(self) -> ConditionVerdict:
        """Returns whether this node does its share of evaluating and decrypting, or why it abstains."""
        working = self._loaded.get(self._working) if self._working is not None else None
        return working.verdict if working is not None else ConditionVerdict(False, "EpochMissing", self.problem)

    @property
    def abstains(self) -> int:
        """Returns the active epoch's number if this member abstains from all of its decisions; else 0.

        An evaluator that is briefly away does not count: another process may have ended it.
        """
        parts = self.parts
        return parts.key_epoch.epoch if parts is not None and self.fhe.reason in PERMANENT_REASONS else 0

    @property
    def refusal(self) -> ConditionVerdict | None:
        """Returns why this node does not use the active epoch, if that is for lack of consent."""
        return self._refusal_of(self._projection.active_epoch())

    @property
    def prepared(self) -> ConditionVerdict:
        """Returns whether this node can go over to the next epoch."""
        if self._next is None:
            return ConditionVerdict(True, "NoNextEpoch")
        if refusal := self._refusal_of(self._next):
            return refusal
        if self._next_problem:
            return ConditionVerdict(False, "NotPrepared", f"epoch {self._next.epoch}: {self._next_problem}")
        loaded = self._loaded.get(self._next.digest)
        if loaded is None:
            return ConditionVerdict(False, "NotPrepared", f"epoch {self._next.epoch} is being loaded")
        well, reason, message = loaded.verdict
        return (
            ConditionVerdict(True, "Prepared", f"epoch {self._next.epoch}") if well else ConditionVerdict(False, reason, message)
        )

    async def sync(self) -> None:
        """Loads the active epoch and prepares the next. Raises what kept an epoch from being complete; it is tried again."""
        active = self._projection.active_epoch()
        self._next = self._projection.next_epoch()
        proposed = [row for row in (active, self._next) if row is not None]
        self._refused = [row for row in proposed if not self._gate.admits(row)]
        await self._forget({row.digest for row in proposed})
        if active is None or active in self._refused:
            self.problem = "the registry has no active key epoch" if active is None else f"epoch {active.epoch} is not accepted"
            self.error = None
            await self._work_with(None)
            return
        try:
            await self._load(active)
        except VeilError as error:
            self.problem = f"{error.reason}: {error.message}"
            self.error = error
            if self._working != active.digest:
                await self._work_with(None)
            raise
        self.problem = ""
        self.error = None
        await self._work_with(active.digest)
        await self._prepare()

    async def close(self) -> None:
        """Ends all evaluators."""
        self._working = None
        self._on_parts(None)
        for loaded in self._loaded.values():
            await loaded.close()
        self._loaded.clear()

    def _refusal_of(self, row: EpochRow | None) -> ConditionVerdict | None:
        return ConditionVerdict(False, NOT_ACCEPTED, self._gate.next_step(row)) if row and row in self._refused else None

    def _parts_of(self, digest: Digest | None) -> EpochParts | None:
        loaded = self._loaded.get(digest) if digest is not None else None
        return loaded.parts if loaded is not None else None

    async def _load(self, row: EpochRow) -> None:
        """Loads the epoch if necessary, and keeps its evaluator running."""
        loaded = self._loaded.get(row.digest)
        if loaded is None:
            self._loaded[row.digest] = await self._loader.load(row)
            give_back()
            log.info("key epoch %d is loaded", row.epoch)
        elif await loaded.keep_evaluating() and row.digest == self._working:
            self._on_parts(loaded.parts)

    async def _work_with(self, digest: Digest | None) -> None:
        before = self._working
        last = self._last
        if digest == before:
            return
        self._working = digest
        if before is not None:
            self._last_until_s = asyncio.get_running_loop().time() + OVERLAP_S
            self._last = before
        elif last == digest:
            self._last = None
        self._on_parts(self.parts)
        if self.parts is not None:
            log.info("working with key epoch %d", self.parts.key_epoch.epoch)
        if last not in (None, digest, self._last):
            await self._drop(last)

    async def _prepare(self) -> None:
        """Loads the next epoch, once the last epoch's evaluator has ended."""
        if self._next is None or self._next in self._refused or self._last is not None:
            self._next_problem = ""
            return
        try:
            await self._load(self._next)
            self._next_problem = ""
        except VeilError as error:
            self._next_problem = f"{error.reason}: {error.message}"
            raise

    async def _forget(self, wanted: set[Digest]) -> None:
        """Closes the epochs that are neither active, nor next, nor the last one within its overlap."""
        if self._last is not None and asyncio.get_running_loop().time() >= self._last_until_s:
            self._last = None
        for digest in [digest for digest in self._loaded if digest not in wanted | {self._last, self._working}]:
            await self._drop(digest)

    async def _drop(self, digest: Digest | None) -> None:
        if digest is not None and (loaded := self._loaded.pop(digest, None)) is not None:
            await loaded.close()
