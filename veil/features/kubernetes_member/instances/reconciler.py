"""Brings one Instance closer to what is desired: makes, starts, stops or restarts its controller, or removes and forgets it.

Each method may be called again at any time, also by another agent after a crash in the middle, and none waits for a pod.
"""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from msgspec import structs

from veil.base.types import Clock, ReplicaKey
from veil.errors import InvalidInput
from veil.features.kubernetes_member.instances.decisions import (
    ControllerStep,
    image_refusal,
    next_step,
    signature_refusal,
    template_digest,
    was_never_tried,
)
from veil.features.kubernetes_member.instances.hindrances import Hindrance, HindranceDeadline, Obstacle, hindrance_of
from veil.features.kubernetes_member.instances.records import PodRecord, PodRecords
from veil.features.kubernetes_member.instances.removal import LOOK_AGAIN_S, Removal
from veil.features.kubernetes_member.instances.starts import PodStarts
from veil.features.kubernetes_member.instances.status import (
    PodReport,
    final_report,
    present_report,
    updated_record,
    waiting_report,
)
from veil.features.kubernetes_member.instances.views import InstanceView
from veil.features.kubernetes_member.instances.workloads import InstanceWorkloads
from veil.features.kubernetes_member.objects.planning import plan_for_pod
from veil.host.agent import status as plain
from veil.host.agent.assignments import Assignments
from veil.host.agent.grace import Grace
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.references import MISSING
from veil.host.agent.plan.spec import GRACE_MAX_S, InstancePlan, RestartPolicy
from veil.host.agent.restarts import RestartRequests, RestartSession

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Tracked:
    """Holds what is kept in memory of one desired Instance."""

    desired: DesiredInstance
    plan: InstancePlan
    template: str
    deadline: HindranceDeadline = field(default_factory=HindranceDeadline)


class PodReconciler:
    """Brings one Instance at a time closer to what is desired. It calls ``on_gone`` when nothing of an Instance is left."""

    def __init__(
        self,
        workloads: InstanceWorkloads,
        assignments: Assignments,
        clock: Clock,
        *,
        starts: PodStarts,
        records: PodRecords,
        restart_requests: RestartRequests,
        on_gone: Callable[[ReplicaKey], None],
    ) -> None:
        self._workloads = workloads
        self._assignments = assignments
        self._clock = clock
        self._setup = starts.setup
        self._records = records
        self._restart_requests = restart_requests
        self._on_gone = on_gone
        self._starts = starts
        self._removal = Removal(workloads, clock)
        self._tracked: dict[ReplicaKey, _Tracked] = {}
        self._clearing: set[ReplicaKey] = set()
        """The Instances whose removal has begun. It is finished, whatever is desired by then."""
        self._removed: set[ReplicaKey] = set()
        """The Instances of which only pods on dead machines are left."""
        self.grace = Grace()

    @property
    def given_up(self) -> frozenset[ReplicaKey]:
        return frozenset(key for key, tracked in self._tracked.items() if tracked.deadline.is_over)

    def plans(self) -> list[InstancePlan]:
        return [tracked.plan for tracked in self._tracked.values()]

    async def run(self, desired: DesiredInstance) -> float | None:
        """Brings a desired Instance one step further. Returns when to look again if nothing changes."""
        key = desired.key
        now_s = self._clock.now_s()
        self._removed.discard(key)
        if desired.spec.get(MISSING):
            self._assignments.publish(key, plain.object_missing(now_s))
            self._restart_requests.finish(key)
            return None
        try:
            tracked = self._track(desired)
            if not await self._clear_before_start(desired):
                return LOOK_AGAIN_S
            return None if desired.reserved else await self._run(tracked)
        except InvalidInput as error:
            log.warning("%s: %s", key.text, error.message)
            self._assignments.publish(key, plain.invalid_template(now_s))
            self._restart_requests.finish(key)
            return None

    def _track(self, desired: DesiredInstance) -> _Tracked:
        """Raises InvalidInput for a template that no node can run."""
        try:
            return self._track_exactly(desired)
        except InvalidInput:
            if desired.sealed_spec is None:
                raise
        return self._track_exactly(replace(desired, spec=desired.sealed_spec, lacks_key=True))

    def _track_exactly(self, desired: DesiredInstance) -> _Tracked:
        before = self._tracked.get(desired.key)
        if before is not None and before.desired == desired:
            return before
        try:
            plan = plan_for_pod(desired, self._setup.surroundings.node)
        except (KeyError, TypeError, ValueError, AttributeError) as error:
            raise InvalidInput(f"its template cannot be run: {type(error).__name__}") from error
        tracked = _Tracked(
            desired, plan, template_digest(desired), before.deadline if before is not None else HindranceDeadline()
        )
        self._tracked[desired.key] = tracked
        return tracked

    def due_restart(self, key: ReplicaKey) -> RestartSession | None:
        """Returns the restart to carry out. It drops one that came after the Instance had ended, and so lost its room."""
        ended_under_an_earlier_agent = key not in self._assignments.statuses and self._records.of(key).end is not None
        if self._assignments.has_finished(key) or ended_under_an_earlier_agent:
            self._restart_requests.finish(key)
        return self._restart_requests.session_of(key)

    async def _clear_before_start(self, desired: DesiredInstance) -> bool:
        """Removes what exists of an Instance before it may start. Returns False until that is done.

        That is needed for a restart, and for what another binding has left while this one is only reserved.
        """
        key = desired.key
        request = self.due_restart(key)
        is_left = desired.reserved and (not self._workloads.of(key).is_empty or key in self._records)
        if request is None and not is_left and key not in self._clearing:
            return True
        if not desired.reserved:
            self._assignments.publish(key, plain.terminating(self._assignments.statuses.get(key), self._clock.now_s()))
        if not await self._clear(key, request.allows(GRACE_MAX_S) if request is not None else GRACE_MAX_S):
            return False
        self._restart_requests.finish(key)
        return True

    async def _clear(self, key: ReplicaKey, asked_s: float = GRACE_MAX_S) -> bool:
        """Continues to remove all but the claims and the network. Returns True once that is over.

        The record goes first: a crash on the way must not leave it to the next Instance of that name.
        """
        self._clearing.add(key)
        if key in self._records:
            await asyncio.to_thread(self._records.remove, key)
        if (tracked := self._tracked.get(key)) is not None:
            tracked.deadline = HindranceDeadline()
        is_over = await self._removal.step(key, self.grace.of(key, asked_s))
        await self._starts.tell_address(key, self._workloads.of(key))
        if is_over:
            await self._workloads.delete_secrets(key)
            self._clearing.discard(key)
        return is_over

    async def _run(self, tracked: _Tracked) -> float | None:
        desired = tracked.desired
        key = tracked.desired.key
        view = self._workloads.of(key)
        before = self._records.of(key)
        if before.end is None and view.controller is None and _has_had_its_job(tracked.plan, before):
            view = await self._workloads.fresh(key)
        await self._starts.tell_address(key, view)
        if before.end is not None:
            self._assignments.publish(key, before.end, said=before.end_said)
            return None
        if view.controller is not None and view.controller.is_deleted and not before.pod:
            return 0.0 if await self._removal.step(key, self.grace.of(key, GRACE_MAX_S)) else LOOK_AGAIN_S
        if was_never_tried(view):
            self._starts.refused(key, tracked.plan, "a kubelet refused its pod")
            self._note_hindrance(tracked, Hindrance(Obstacle.EVICTED), self._clock.now_s())
            await self._put(key, PodRecord(earlier_restarts=before.restarts))
            await self._removal.step(key, GRACE_MAX_S)
            return LOOK_AGAIN_S
        record = updated_record(before, tracked.plan, view) if view.controller is not None else before
        if (end := final_report(tracked.plan, view, record, self._clock.now_s())) is not None:
            tracked.deadline = HindranceDeadline()
            return await self._report(key, structs.replace(record, end=end.status, end_said=end.said), end, None)
        refusal, is_local = image_refusal(tracked.plan, self._setup.image_policy)
        if refusal is None:
            refusal, is_local = signature_refusal(tracked.plan, self._setup.image_policy, key)
        has_restarted = bool(before.pod) and (record.restarts > before.restarts)
        step = next_step(desired, view, tracked.template, refusal=refusal, has_restarted=has_restarted)
        if step is ControllerStep.REPLACE:
            return 0.0 if await self._clear(key) else LOOK_AGAIN_S
        is_ending = view.controller.is_deleted if view.controller is not None else _has_had_its_job(tracked.plan, record)
        if step is ControllerStep.KEEP or is_ending:
            return await self._watch(tracked, view, record)
        if step in (ControllerStep.CREATE, ControllerStep.START):
            return await self._start(tracked, view, record)
        if step is ControllerStep.STOP and view.controller is not None:
            await self._workloads.switch(view.controller, runs=False)
        now_s = self._clock.now_s()
        is_permitted = desired.starts and desired.runs
        is_refused = is_permitted and desired.has_claims and refusal is not None
        tracked.deadline.look(Hindrance(Obstacle.REFUSED) if is_refused and is_local else None, now_s)
        if is_refused and refusal is not None:
            return await self._report(key, record, waiting_report(*refusal, record, now_s), LOOK_AGAIN_S)
        last = self._assignments.statuses.get(key)
        status = plain.waiting_for_claim(now_s) if is_permitted else plain.waiting_for_coordinator(last, now_s)
        return await self._report(key, record, PodReport(status), None)

    async def _start(self, tracked: _Tracked, view: InstanceView, record: PodRecord) -> float | None:
        key = tracked.desired.key
        delay = await self._starts.start(tracked.desired, tracked.plan, tracked.template, view)
        now_s = self._clock.now_s()
        if delay.hindrance is not None:
            self._note_hindrance(tracked, delay.hindrance, now_s)
        if delay.reason:
            report = waiting_report(delay.reason, delay.message, record, now_s)
        else:
            report = present_report(tracked.plan, InstanceView(), record, now_s, is_given_up=tracked.deadline.is_over)
        return await self._report(key, record, report, delay.again_s)

    async def _watch(self, tracked: _Tracked, view: InstanceView, record: PodRecord) -> float | None:
        """Reports on an Instance that Kubernetes keeps running."""
        key = tracked.desired.key
        now_s = self._clock.now_s()
        left_s = self._note_hindrance(tracked, hindrance_of(view, record), now_s)
        notice = self._setup.networks.notice(key)
        report = present_report(tracked.plan, view, record, now_s, is_given_up=tracked.deadline.is_over, notice=notice)
        await self._report(key, record, report, None)
        await self._starts.adopt(tracked.desired)
        if view.controller is not None and view.controller.is_deleted:  # by an administrator
            await self._removal.step(key, self.grace.of(key, GRACE_MAX_S))
        elif view.controller is not None and not view.controller.is_job and report.status.ready:
            await self._workloads.delete_pods(pod for pod in view.pods if pod.is_finished and not pod.is_deleted)
        return LOOK_AGAIN_S if left_s is None and any(pod.is_deleted for pod in view.pods) else left_s

    def _note_hindrance(self, tracked: _Tracked, hindrance: Hindrance | None, now_s: float) -> float | None:
        was_over = tracked.deadline.is_over
        left_s = tracked.deadline.look(hindrance, now_s)
        if hindrance is not None and tracked.deadline.is_over and not was_over:
            log.warning("%s is given up: %s", tracked.desired.key.text, hindrance.obstacle.value)
        return left_s

    async def _report(self, key: ReplicaKey, record: PodRecord, report: PodReport, again_s: float | None) -> float | None:
        """Stores the record, then publishes the status, so that a later agent never knows less than this one has reported."""
        await self._put(key, structs.replace(record, was_running=report.status.phase == "Running"))
        if report.status.has_ended and self._restart_requests.session_of(key) is not None:
            return 0.0  # it keeps its room for the restart that was accepted meanwhile
        self._assignments.publish(key, report.status, said=report.said)
        return again_s

    async def _put(self, key: ReplicaKey, record: PodRecord) -> None:
        if record != self._records.of(key):
            await asyncio.to_thread(self._records.put, key, record)

    async def remove(self, key: ReplicaKey) -> float | None:
        """Stops what there is of an Instance, then forgets it. Returns when to look again."""
        self._tracked.pop(key, None)
        view = self._workloads.of(key)
        statuses = self._assignments.statuses
        is_there = view.controller is not None and not (view.controller.is_deleted and key in self._removed)
        is_there = is_there or any(pod.is_awaited(self._clock.now_s()) for pod in view.pods)
        is_known = is_there or key in statuses
        if is_there:
            self._assignments.publish(key, plain.terminating(statuses.get(key), self._clock.now_s()))
        if is_known or key in self._clearing or key not in self._removed:
            if not await self._clear(key):
                return LOOK_AGAIN_S
            await self._starts.forget(key)
        self._removed = (self._removed | {key}) & self._workloads.keys()
        self._restart_requests.finish(key)
        self._assignments.forget(key)
        if key not in self._assignments and (is_known or key in self._assignments.ended):
            self._on_gone(key)
        return None


def _has_had_its_job(plan: InstancePlan, record: PodRecord) -> bool:
    """True for work that has had a pod: without its Job it ends with that pod, and gets no other."""
    return plan.policy is not RestartPolicy.ALWAYS and bool(record.pod)
