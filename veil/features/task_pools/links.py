"""A home node sends each host the runs that the journal has given its slots, and records what the host reports.

A *run* is one Instance of a task, a *host* is a node that holds slots, and a *ticket* is a run's name on its host.

A run goes back into the queue only if its host cannot have started it. In every other case of doubt it fails.
"""

import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from itertools import chain, islice

from veil.base.concurrency.work_queue import WorkQueue
from veil.base.identity import parse_peer_id
from veil.base.types import Clock, Obj, PeerId
from veil.cluster.mesh.ports import Handler
from veil.cluster.mesh.serving import CheckedHandler, RefusalReply
from veil.errors import Forbidden, ImageUnavailable, LimitExceeded, VeilError
from veil.features.task_pools.lifecycle import TaskLifecycle
from veil.features.task_pools.records import TaskRecords, name_of, task_of
from veil.features.task_pools.runs import as_failed, as_waiting, order_of, ticket_of, with_report
from veil.host.agent.status import INVALID_TEMPLATE
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.rollout.instance import observed_of
from veil.model.rollout.pod_identity import is_of_once
from veil.model.store.groups import Name
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.tasks import ORDERS_MAX, REPORTS_MAX, SLOT_LOST, TICKETS_MAX, TaskOrder, TasksAnswer, TasksQuestion
from veil.node.instances.holders import Holders
from veil.node.instances.location import leaf_of
from veil.node.instances.once import patience_s
from veil.secrecy.placement.reasons import DELETED, NODE_LOST

log = logging.getLogger(__name__)

ASK_S = 1.0
"""How often a host with runs is asked although it has announced no news."""

AWAY_ASK_S = 10.0
"""How often a silent host without runs is asked, which may have runs to drop."""

SILENT_MAX_S = 30.0
"""A run is lost when its host has been silent for so long, and its slot's lease is over too."""

SHUNNED_S = 5.0
"""How long a slot gets no runs after its host has refused one, or has denied having the slot."""


@dataclass(slots=True)
class _Link:
    turn: bytes = b""
    runs: dict[bytes, Name] = field(default_factory=dict)
    """All runs there by their tickets, with the finished ones."""
    unsent: dict[bytes, None] = field(default_factory=dict)
    unsure: dict[bytes, None] = field(default_factory=dict)
    accepted: dict[bytes, None] = field(default_factory=dict)
    """Each run that has not ended is in one of these three: the host lacks it, may have it, has it."""
    drop: set[bytes] = field(default_factory=set)
    silent_since_s: float | None = None

    def stage_of(self, ticket: bytes) -> dict[bytes, None] | None:
        return next((stage for stage in (self.unsent, self.unsure, self.accepted) if ticket in stage), None)

    def move(self, tickets: Iterable[bytes], to: dict[bytes, None]) -> None:
        """Moves the tickets of the runs that have not ended to another stage."""
        for ticket in tickets:
            if (stage := self.stage_of(ticket)) is not None:
                del stage[ticket]
                to[ticket] = None


class HostLinks:
    """Exchanges orders and reports with the hosts, with at most one question under way to each.

    ``ask`` sends TASKS; ``wake`` is called when a host answers again.
    """

    def __init__(
        self,
        records: TaskRecords,
        lifecycle: TaskLifecycle,
        holders: Holders,
        clock: Clock,
        *,
        ask: Handler,
        wake: Callable[[], None],
        lease_s: float,
        images: Callable[[str, Obj], dict[str, str]],
    ) -> None:
        self._records = records
        self._store = records.store
        self._lifecycle = lifecycle
        self._holders = holders
        self._clock = clock
        self._ask = ask
        self._wake = wake
        self._images = images
        self._lease_s = lease_s
        self._links: dict[PeerId, _Link] = {}
        self._shunned_s: dict[str, float] = {}
        self.questions = WorkQueue("hosts of tasks", self._exchange)
        self.serve_news = CheckedHandler(self._check_news, self._on_news)

    def is_usable(self, slot: Obj) -> bool:
        """True if the slot has a holder that answers. One that was never asked is asked now."""
        if (holder := self._holders.find(slot)) is None:
            return False
        link = self._link(holder.peer)
        return bool(link.turn) and self._shunned_s.get(leaf_of(slot), 0.0) <= self._clock.monotonic_s()

    def _link(self, peer: PeerId) -> _Link:
        if peer not in self._links:
            self._links[peer] = _Link()
            self.questions.add(peer)
        return self._links[peer]

    async def _check_news(self, peer: PeerId, payload: bytes) -> PeerId | RefusalReply:
        return peer if peer in self._links else RefusalReply(b"")

    async def _on_news(self, peer: PeerId) -> bytes:
        self.questions.add(peer)
        return b""

    def note(self, run: Obj, *, exists: bool, is_restored: bool) -> None:
        """Follows a run that was written or removed. The host of one that ``is_restored`` from the journal may have it."""
        if not (ticket := ticket_of(run)):
            return
        link = self._link(peer := parse_peer_id(run["status"]["peer"]))
        if not exists or run["status"]["reason"] in (NODE_LOST, DELETED):
            link.move([ticket], {})
            if link.runs.pop(ticket, None) is not None:
                link.drop.add(ticket)
                self.questions.add(peer)
            return
        if observed_of(run).has_ended:
            link.move([ticket], {})
        elif ticket not in link.runs:
            is_reported = bool(run["status"]["observedAt"])
            (link.accepted if is_reported else link.unsure if is_restored else link.unsent)[ticket] = None
            self.questions.add(peer)
        elif self._stop_s(run) is not None:
            self.questions.add(peer)
        link.runs[ticket] = name_of(run)

    def _stop_s(self, run: Obj) -> int | None:
        """Returns the grace period of a deleted Pod with ``once``."""
        task = self._records.find(task_of(run)) if is_of_once(run) else None
        return task["metadata"].get("deletionGracePeriodSeconds") if task and "deletionTimestamp" in task["metadata"] else None

    async def _exchange(self, peer: PeerId) -> float | None:
        link = self._links[peer]
        orders = self._orders(peer, link) if link.turn else ()
        drop, expected = (tuple(islice(tickets, TICKETS_MAX - ORDERS_MAX)) for tickets in (link.drop, link.accepted))
        runs = {
            ticket: self._store.find("Instance", *link.runs[ticket])
            for ticket in (*expected, *(order.ticket for order in orders))
        }
        stop = tuple((ticket, stop_s) for ticket, run in runs.items() if run and (stop_s := self._stop_s(run)) is not None)
        question = TasksQuestion(turn=link.turn, start=orders, drop=drop, expected=expected, stop=stop)
        newly_sent = [order.ticket for order in orders if order.ticket in link.unsent]
        link.move(newly_sent, link.unsure)
        try:
            answer = decode(await self._ask(peer, encode(question)), TasksAnswer)
        except VeilError as error:
            log.debug("a host of tasks does not answer: %s", error.message)
            return self._after_silence(link)
        # the turn confirms the reports, so it waits until the journal has them
        link.turn = b""
        link.silent_since_s = None
        if answer.is_obeyed:
            link.move(newly_sent, link.unsent)
            link.drop.difference_update(drop)
            self._record(link, answer)
        link.turn = answer.turn
        if not question.turn:
            self._wake()
        has_more = len(answer.reports) == REPORTS_MAX or (answer.accepted and (link.unsent or link.unsure))
        if has_more or not question.turn:
            return 0.0
        return (
            ASK_S if link.unsent or link.unsure or link.accepted or link.drop or answer.reports or not answer.is_obeyed else None
        )

    def _orders(self, peer: PeerId, link: _Link) -> tuple[TaskOrder, ...]:
        orders = []
        for ticket in list(islice(chain(link.unsure, link.unsent), ORDERS_MAX)):
            run = self._get_run(link, ticket)
            if (task := self._records.find(task_of(run))) is None:
                continue
            if (holder := self._holders.find(run)) is None or holder.peer != peer:
                if ticket in link.unsent or self._has_lost_slot(run):  # else this node has restarted, and has yet to hear it
                    self._give_up(link, ticket, SLOT_LOST, "its node has lost its slot, and may have started it")
                continue
            try:
                images = self._images(task["metadata"]["namespace"], task["spec"]["template"])
                orders.append(order_of(holder, run, task, self._records.contents_for(task), images))
            except (Forbidden, ImageUnavailable, LimitExceeded) as error:
                self._records.write([as_failed(run, INVALID_TEMPLATE, error.message, self._clock.now_s())])
        return tuple(orders)

    def _record(self, link: _Link, answer: TasksAnswer) -> None:
        now_s = self._clock.now_s()
        reports = {report.ticket: report for report in answer.reports}
        link.move((*answer.accepted, *reports), link.accepted)
        link.drop |= reports.keys() - link.runs.keys()
        runs = [
            with_report(self._get_run(link, ticket), report, now_s)
            for ticket, report in reports.items()
            if ticket in link.accepted
        ]
        self._records.write([run for run in runs if run["status"]["reason"] != SLOT_LOST])
        for run in runs:
            if run["status"]["reason"] == SLOT_LOST:
                self._lifecycle.lose(run, SLOT_LOST, run["status"]["message"])
        link.move([ticket for ticket in answer.refused if ticket in link.unsure], link.unsent)
        for ticket in (*answer.unknown, *answer.refused):
            if link.stage_of(ticket) is None:
                continue
            self._shunned_s = {leaf: at_s for leaf, at_s in self._shunned_s.items() if at_s > self._clock.monotonic_s()}
            self._shunned_s[leaf_of(self._get_run(link, ticket))] = self._clock.monotonic_s() + SHUNNED_S
            self._give_up(link, ticket, SLOT_LOST, "its node has lost its slot, and does not know how it ended")

    def _after_silence(self, link: _Link) -> float | None:
        now_s = self._clock.monotonic_s()
        link.turn = b""
        link.silent_since_s = now_s if link.silent_since_s is None else link.silent_since_s
        is_long = now_s - link.silent_since_s >= SILENT_MAX_S
        for ticket in [*link.unsent, *(chain(link.unsure, link.accepted) if is_long else ())]:
            run = self._get_run(link, ticket)
            if ticket in link.unsent or (self._has_lost_slot(run) and self._is_fenced(run, now_s - link.silent_since_s)):
                self._give_up(link, ticket, NODE_LOST, "its node has not reported for a whole lease, so its end is unknown")
        return AWAY_ASK_S if is_long and not (link.unsure or link.accepted) else ASK_S

    def _has_lost_slot(self, run: Obj) -> bool:
        slot = self._store.find("Instance", run["metadata"]["namespace"], run["status"][POOL]["slot"])
        return leaf_of(slot or {}) != leaf_of(run)

    def _is_fenced(self, run: Obj, silent_s: float) -> bool:
        """True if the run may be given up after its host has been silent for ``silent_s``.

        Only a Pod with ``once`` has to wait, for the fencing time (:mod:`veil.node.instances.once`).
        """
        task = self._records.find(task_of(run)) if is_of_once(run) else None
        return task is None or silent_s >= patience_s(task, self._lease_s)

    def _give_up(self, link: _Link, ticket: bytes, reason: str, message: str) -> None:
        run = self._get_run(link, ticket)
        if ticket in link.unsent:
            self._records.write([as_waiting(run, self._clock.now_s())])
            del link.unsent[ticket], link.runs[ticket]
        else:
            self._lifecycle.lose(run, reason, message)

    def _get_run(self, link: _Link, ticket: bytes) -> Obj:
        return self._store.get("Instance", *link.runs[ticket])
