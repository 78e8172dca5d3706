"""A node takes orders about claims from their namespaces' home nodes, runs each once, and reports on it when asked again."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Clock, PeerId
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, RefusalReply
from veil.errors import Conflict, LimitExceeded, VeilError
from veil.features.backups.messages import BACKUP, TEXT_MAX_CHARS, BackupAnswer, BackupOrder, BackupStop
from veil.features.backups.node.ledger import error_text
from veil.model.wire.claims import ClaimAddress
from veil.model.wire.codec import decode, decode_one_of, encode
from veil.model.wire.objects import namespace_id
from veil.secrecy.access.access import Access

log = logging.getLogger(__name__)

JOBS_S = 10.0
"""The time between two looks for abandoned jobs and old results."""

NAMESPACE_JOBS_MAX = 32
"""How many jobs of one namespace may run or wait."""

RESULT_KEPT_S = 120.0
"""How long a result is kept after the last question about it."""

ABANDONED_S = 300.0
"""A job is stopped when no home node has asked about it for this long."""

CarryOut = Callable[[PeerId, BackupOrder, Callable[[str], None]], Awaitable[BackupAnswer]]
"""Does the job that a home node has ordered, and reports its steps to the last argument."""


@dataclass(slots=True)
class _Job:
    claim: ClaimAddress
    action: str
    asked_s: float
    progress: BackupAnswer = field(default_factory=lambda: BackupAnswer(step="starting"))
    task: asyncio.Task[None] = field(init=False)


class BackupJobs:
    """Runs the jobs that home nodes order. It keeps nothing on disk: an order brings the repository's password along.

    ``has_replaced`` says whether the restore with an ID has replaced a claim's data, also after a restart.
    """

    def __init__(
        self, access: Access, clock: Clock, carry_out: CarryOut, *, has_replaced: Callable[[ClaimAddress, bytes], bool]
    ) -> None:
        self._has_replaced = has_replaced
        self._access = access
        self._clock = clock
        self._carry_out = carry_out
        self._jobs: dict[tuple[str, bytes], _Job] = {}
        self.serve = CheckedHandler(self._check, self._serve)
        self.serve_old = CheckedHandler(self._check_old, self._serve_old)

    async def _check(self, sender: PeerId, payload: bytes) -> AdmittedRequest[BackupOrder | BackupStop] | RefusalReply:
        kinds: tuple[Any, Any] = BackupOrder, BackupStop
        request = decode_one_of(payload, *kinds)
        refusal = self._refusal(sender, request)
        return AdmittedRequest(sender, request) if refusal is None else RefusalReply(encode(refusal))

    async def _serve(self, request: AdmittedRequest[BackupOrder | BackupStop]) -> bytes:
        """Starts an order's job unless it is known, or stops one, and returns its progress."""
        return encode(self._answer(request.sender, request.body))

    async def _check_old(self, sender: PeerId, payload: bytes) -> AdmittedRequest[BackupOrder] | RefusalReply:
        order = decode(payload, BackupOrder)
        refusal = self._refusal(sender, order)
        return AdmittedRequest(sender, order) if refusal is None else RefusalReply(encode(refusal.in_old_form()))

    async def _serve_old(self, request: AdmittedRequest[BackupOrder]) -> bytes:
        """Serves a home node of 0.9.0 that has not heard this node's release yet."""
        return encode(self._answer(request.sender, request.body).in_old_form())

    def _refusal(self, sender: PeerId, request: BackupOrder | BackupStop) -> BackupAnswer | None:
        """Returns the answer to a sender that may give no orders in the claim's namespace; None if it may."""
        try:
            self._access.check(BACKUP, sender, namespace_id(request.claim.namespace))
        except VeilError as error:
            return _failure(error_text(error))
        return None

    def _answer(self, sender: PeerId, request: BackupOrder | BackupStop) -> BackupAnswer:
        try:
            if isinstance(request, BackupStop):
                return self._stop(request)
            job = self._jobs.get((request.claim.namespace, request.id)) or self._start(sender, request)
        except VeilError as error:
            return _failure(error_text(error))
        job.asked_s = self._clock.monotonic_s()
        return job.progress

    def _stop(self, stop: BackupStop) -> BackupAnswer:
        """Stops a job, unless it has already replaced the claim's data.

        A job may replace the data until it has ended. If it did so while it was being stopped, its order starts it again.
        """
        job = self._jobs.get(key := (stop.claim.namespace, stop.id))
        has_replaced = self._has_replaced(stop.claim, stop.id)
        has_ended = job is None or job.task.done()
        if job is not None and job.task.cancelling():
            if has_ended:
                del self._jobs[key]
        elif has_replaced:
            return BackupAnswer(done=True)
        elif job is not None:
            job.task.cancel()
        return BackupAnswer(done=has_ended, step="stopping", is_stopped=has_ended and not has_replaced)

    async def sync(self) -> None:
        """Forgets old results, and stops the jobs that no home node follows."""
        now_s = self._clock.monotonic_s()
        for key, job in list(self._jobs.items()):
            if now_s - job.asked_s >= (RESULT_KEPT_S if job.task.done() else ABANDONED_S):
                job.task.cancel()
                del self._jobs[key]

    async def close(self) -> None:
        """Stops all jobs."""
        await cancel_and_wait(*(job.task for job in self._jobs.values()))

    def _start(self, sender: PeerId, order: BackupOrder) -> _Job:
        running = [job for job in self._jobs.values() if job.claim.namespace == order.claim.namespace and not job.task.done()]
        if len(running) >= NAMESPACE_JOBS_MAX:
            raise LimitExceeded(f"the namespace has NAMESPACE_JOBS_MAX={NAMESPACE_JOBS_MAX} jobs here", hint="try again later")
        conflicting = [job for job in running if job.claim == order.claim and "list" not in (job.action, order.action)]
        if conflicting and order.action == "copy":
            raise Conflict(f"a {conflicting[0].action} of this claim is running", hint="try again when it has ended")
        job = _Job(order.claim, order.action, self._clock.monotonic_s())
        self._jobs[order.claim.namespace, order.id] = job
        job.task = asyncio.create_task(self._run(job, sender, order, conflicting), name=f"{order.action} of {order.name}")
        return job

    async def _run(self, job: _Job, sender: PeerId, order: BackupOrder, conflicting: list[_Job]) -> None:
        """Runs the job. A restore first stops the ``conflicting`` jobs, because it is about to replace their data."""

        def report_step(step: str) -> None:
            job.progress = BackupAnswer(step=step[:TEXT_MAX_CHARS])

        try:
            for other in conflicting:
                other.task.cancel()
                await asyncio.wait([other.task])
            job.progress = await self._carry_out(sender, order, report_step)
        except VeilError as error:
            job.progress = _failure(error_text(error))
        except OSError as error:
            job.progress = _failure(f"the node's disk refuses: {error.strerror}")
        finally:
            if not job.progress.done:
                job.progress = _failure(f"the {order.action} was broken off")


def _failure(why: str) -> BackupAnswer:
    return BackupAnswer(done=True, error=why[:TEXT_MAX_CHARS])
