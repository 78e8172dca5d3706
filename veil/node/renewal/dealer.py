"""Keeps this node's dealer process running until the ceremony of a key renewal ends.

An interrupted dealer is started again, and resumes with the same seeds, which gives a cheat nothing. A failed ceremony is never
repeated. If the renewal's plan changes midway, the node finishes its checks and begins again, unless a run was picked and cannot
be checked, or a dealer of a ceremony with several runs is lost. A *run* is one making of the keys: where a ceremony has several,
one is picked for use, and the others are checked.
"""

import asyncio
from pathlib import Path

from msgspec.structs import replace

from veil.base.concurrency.loops import Backoff
from veil.model.wire.peers.key_renewal import BegunRenewal
from veil.node.conditions.health import ConditionVerdict
from veil.node.peers.member import LocalMember
from veil.node.renewal import verdicts
from veil.node.renewal.ledger import RenewalLedger
from veil.node.renewal.ports import RenewalMachine
from veil.node.renewal.statuses import CommitteeStatuses, name_in
from veil.secrecy.ceremony.unattended.lines import DealerOrder, DealerOutcome

STARTS_MAX = 12
"""How often a dealer is started for one ceremony. No start is spent while another dealer's node is away."""

PAUSE_FIRST_S = 5.0
PAUSE_MAX_S = 3600.0


class OwnDealer:
    """Runs at most one dealer, and writes its outcome into the ledger."""

    def __init__(self, member: LocalMember, directory: Path, ledger: RenewalLedger, machine: RenewalMachine) -> None:
        self._member = member
        self._directory = directory
        self._ledger = ledger
        self._machine = machine
        self._task: asyncio.Task[DealerOutcome] | None = None
        self._backoff = Backoff(PAUSE_FIRST_S, PAUSE_MAX_S)
        self._resume_at_s = 0.0
        self._progress = ""

    @property
    def is_running(self) -> bool:
        return self._task is not None and not self._task.done()

    def advance(self, begun: BegunRenewal, statuses: CommitteeStatuses) -> ConditionVerdict:
        """Starts the dealer, waits, or records its outcome, and returns the state to show. Call it while the ceremony is open."""
        if self._task is not None and self._task.done():
            task = self._task
            self._task = None
            self._record_outcome(begun, task.result())
        elif absence := statuses.absence(begun.plan.dealers):
            return verdicts.waits(absence)
        elif self._task is None and begun.starts >= STARTS_MAX:
            self._ledger.update(replace(begun, stopped=f"the ceremony was interrupted {STARTS_MAX} times. {self._progress}"))
        elif self._task is None and self._member.clock.monotonic_s() < self._resume_at_s:
            return verdicts.waits(f"the ceremony resumes after a pause: {self._progress}")
        elif self._task is None:
            self._start(begun)
        return verdicts.under_way(f"this node deals: {self._progress}")

    async def close(self) -> None:
        """Ends the process. The seeds stay, so that the ceremony can resume."""
        if self._task is not None:
            task = self._task
            self._task = None
            task.cancel()
            await asyncio.wait([task])
        self.hurry()

    def hurry(self) -> None:
        """Ends the pause after an interruption."""
        self._backoff.reset()
        self._resume_at_s = 0.0

    def _start(self, begun: BegunRenewal) -> None:
        self._ledger.update(replace(begun, starts=begun.starts + 1))
        order = DealerOrder(
            directory=str(self._directory),
            out=str(self._ledger.out),
            cluster=self._member.cluster,
            plan=begun.plan,
            reports=begun.reports,
            names=tuple(name_in(self._member.projection, peer) for peer in begun.plan.dealers),
        )
        self._note_progress("the dealer has started")
        self._task = asyncio.create_task(self._machine.deal(order, self._note_progress), name="dealer of the next keys")

    def _record_outcome(self, begun: BegunRenewal, outcome: DealerOutcome) -> None:
        self._note_progress(outcome.message or "the keys are made")
        if outcome.kind == "interrupted":
            self._resume_at_s = self._member.clock.monotonic_s() + self._backoff.failed()
        else:
            self._ledger.update(replace(begun, made=outcome.digest, stopped=outcome.message))

    def _note_progress(self, text: str) -> None:
        self._progress = text
