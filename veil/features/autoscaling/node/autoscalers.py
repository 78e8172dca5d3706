"""The acting home node asks what replicas use, decides for each autoscaler, and writes the number as a user does who scales.

If two nodes both believe that they act, the registry accepts only one write for each generation, and the newcomer begins with
whole stabilisation windows.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime

from veil.api.kubernetes.use import UseSource
from veil.base.types import Clock, Obj, rfc3339
from veil.errors import Conflict, Refused, VeilError
from veil.features.autoscaling.node.statuses import AutoscalerStatuses
from veil.features.autoscaling.rules.behavior import ScalingHistory
from veil.features.autoscaling.rules.budget import GrowthBudget
from veil.features.autoscaling.rules.decision import ABLE, ScaledWorkload, ScalingDecision, ScalingVerdict, decide
from veil.features.autoscaling.rules.readings import CpuCount, counts_of, loads_of, waiting_of
from veil.features.autoscaling.rules.status import not_rescaled, rescaled, status_of
from veil.features.autoscaling.rules.targets import ScaleTarget, target_of
from veil.model.manifest.autoscalers import KIND, target_name
from veil.model.store.names import object_of
from veil.model.wire.peers.use import InstanceUse
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.reasons import HOURLY_LIMIT
from veil.secrecy.placement.rules.company import strangers_of
from veil.secrecy.placement.rules.eligibility import eligible_nodes, find_workload

log = logging.getLogger(__name__)

SYNC_S = {"dev": 3.0, "lan": 15.0, "wan": 15.0}
"""The time between two decisions, by preset: Kubernetes' default, and less where a person watches."""

Used = Mapping[tuple[str, str], InstanceUse]


@dataclass(slots=True)
class _ScalerState:
    """Holds what is known of one autoscaler and one workload since this node began to act for them."""

    history: ScalingHistory
    counts: Mapping[str, CpuCount] = field(default_factory=dict)
    unsure: tuple[int, int] | None = None
    """The numbers of replicas before and after a write whose outcome is not known."""


@dataclass(frozen=True, slots=True)
class _ScalingStep:
    autoscaler: Obj
    workload: Obj
    state: _ScalerState
    decision: ScalingDecision
    is_counted: bool

    @property
    def change(self) -> int:
        return int(self.decision.replicas - self.workload["spec"]["replicas"])


class Autoscalers:
    """Acts for the autoscalers that this node is in charge of. ``apply`` writes a workload to the chain."""

    def __init__(
        self,
        store: FeatureStore,
        view: ClusterView,
        clock: Clock,
        *,
        statuses: AutoscalerStatuses,
        use: UseSource,
        apply: Callable[[Admitted, Obj | None], Awaitable[Obj]],
    ) -> None:
        self._store = store
        self._view = view
        self._clock = clock
        self._statuses = statuses
        self._use = use
        self._apply = apply
        self._states: dict[str, dict[tuple[str, str], _ScalerState]] = {}
        """The states by namespace, then by the uids of autoscaler and workload."""
        self._budgets: dict[str, GrowthBudget] = {}

    async def sync(self) -> None:
        """Decides once for each autoscaler. Each winner is asked once, and the writes share a transaction."""
        autoscalers = self._store.list(KIND)
        ours = set(filter(self._statuses.acts, {autoscaler["metadata"]["namespace"] for autoscaler in autoscalers}))
        self._states = {namespace: self._states.get(namespace, {}) for namespace in ours}
        self._budgets = {name: budget for name, budget in self._budgets.items() if budget.used_at(self._clock.now_s())}
        if not ours:
            return
        scaled = {
            (namespace, target_name(autoscaler))
            for autoscaler in autoscalers
            if (namespace := autoscaler["metadata"]["namespace"]) in ours
        }
        instances = [
            instance
            for instance in self._store.list("Instance")
            if (instance["metadata"]["namespace"], instance["spec"]["workload"]) in scaled
        ]
        now_s = self._clock.now_s()  # winners measure soon after the question, however long the slowest answer takes
        used = await self._use.used(instances)
        errors = await asyncio.gather(
            *(self._scale_namespace(namespace, used, now_s) for namespace in ours), return_exceptions=True
        )
        for unforeseen in filter(None, errors):
            raise unforeseen

    async def _scale_namespace(self, namespace: str, used: Used, now_s: float) -> None:
        """Decides for one autoscaler after the other, because they share the namespace's budget."""
        if not self._statuses.acts(namespace):
            return
        autoscalers = self._store.list(KIND, namespace)
        previous = self._states[namespace]
        statuses = [autoscaler.get("status") or {} for autoscaler in autoscalers]
        statuses += [self._budgets[namespace].to_status(now_s)] if namespace in self._budgets else []
        self._budgets[namespace] = GrowthBudget.of(statuses, self._view.policy().replicas_per_hour, now_s)
        self._states[namespace] = {}
        steps = []
        promised = 0
        for autoscaler in autoscalers:
            target = target_of(autoscaler, autoscalers, self._store.find("Workload", namespace, target_name(autoscaler)))
            if not isinstance(target, ScaleTarget):
                self._show(autoscaler, target, {}, now_s)
                continue
            uids = autoscaler["metadata"]["uid"], target.workload["metadata"]["uid"]
            state = previous.get(uids) or _ScalerState(_initial_history(autoscaler))
            self._states[namespace][uids] = state
            steps.append(step := self._decide(autoscaler, target, state, used, promised, now_s))
            promised += max(0, step.change) if step.is_counted else 0
        await asyncio.gather(*(self._carry_out(step, now_s) for step in steps))

    def _decide(
        self, autoscaler: Obj, target: ScaleTarget, state: _ScalerState, used: Used, promised: int, now_s: float
    ) -> _ScalingStep:
        """Decides for one autoscaler. ``promised`` counts the replicas that the namespace's others are about to add."""
        workload = target.workload
        namespace = workload["metadata"]["namespace"]
        replicas = workload["spec"]["replicas"]
        is_counted, has_other_nodes = self._limits_on(workload)
        if state.unsure is not None and state.unsure[1] == replicas:
            self._note_step(namespace, state, replicas - state.unsure[0], is_counted, now_s)
        state.unsure = None
        in_namespace = self._store.list("Instance", namespace)
        instances = [instance for instance in in_namespace if instance["spec"]["workload"] == workload["metadata"]["name"]]
        names = (instance["metadata"]["name"] for instance in instances)
        figures = {name: used[namespace, name] for name in names if (namespace, name) in used}
        is_limited = _any_at_limit(instances) or (is_counted and not has_other_nodes)
        room = 0 if _any_at_limit(in_namespace) else max(0, self._budgets[namespace].room(now_s) - promised)
        observed = ScaledWorkload(
            replicas=replicas,
            requests=target.requests,
            loads=loads_of(replicas, instances, figures, state.counts, now_s),
            waiting=waiting_of(replicas, instances),
            room=room if is_limited else None,
        )
        decision = decide(autoscaler["spec"], observed, state.history, now_s)
        state.counts = counts_of(instances, figures, now_s)
        state.history = decision.history
        return _ScalingStep(autoscaler, workload, state, decision, is_counted)

    def _limits_on(self, workload: Obj) -> tuple[bool, bool]:
        """Returns whether the workload may run on nodes to which the hourly limit applies, and whether on others."""
        workload_id = object_of(workload)
        on_chain = find_workload(self._view, workload_id)
        if on_chain is None or not self._view.policy().replicas_per_hour:
            return False, True
        candidates = eligible_nodes(self._view, on_chain.envelope)
        strangers = strangers_of(self._view, workload_id)
        return bool(candidates & strangers), bool(candidates - strangers)

    def _note_step(self, namespace: str, state: _ScalerState, change: int, is_counted: bool, now_s: float) -> None:
        state.history = state.history.with_step(change, now_s)
        if is_counted:
            self._budgets[namespace] = self._budgets[namespace].spend(change, now_s)

    async def _carry_out(self, step: _ScalingStep, now_s: float) -> None:
        decision = step.decision
        verdicts = dict(step.decision.verdicts)
        fields: Obj = {"currentReplicas": step.workload["spec"]["replicas"], "desiredReplicas": decision.replicas}
        fields |= {"currentMetrics": list(decision.current_metrics)} if decision.current_metrics else {}
        if step.change:
            verdicts[ABLE] = await self._write(step, now_s)
            fields |= {"lastScaleTime": rfc3339(now_s)} if verdicts[ABLE].holds else {}
        self._show(step.autoscaler, verdicts, fields, now_s)

    async def _write(self, step: _ScalingStep, now_s: float) -> ScalingVerdict:
        workload = step.workload
        replicas = step.decision.replicas
        try:
            await self._apply(Admitted.of({**workload, "spec": {**workload["spec"], "replicas": replicas}}), workload)
        except VeilError as error:
            if not isinstance(error, Conflict | Refused):
                step.state.unsure = workload["spec"]["replicas"], replicas
            log.info("%s is not scaled: %s: %s", workload["metadata"]["name"], error.reason, error.message)
            return not_rescaled(error)
        self._note_step(workload["metadata"]["namespace"], step.state, step.change, step.is_counted, now_s)
        return rescaled(step.decision)

    def _show(self, autoscaler: Obj, verdicts: Mapping[str, ScalingVerdict], fields: Obj, now_s: float) -> None:
        spent = self._budgets[autoscaler["metadata"]["namespace"]].to_status(now_s)
        self._statuses.show(autoscaler, status_of(autoscaler, verdicts, fields | spent, now_s))


def _initial_history(autoscaler: Obj) -> ScalingHistory:
    """Returns the history with which this node begins: it knows only when the number last changed."""
    history = ScalingHistory()
    with suppress(KeyError, ValueError):
        return replace(history, unknown_step_s=datetime.fromisoformat(autoscaler["status"]["lastScaleTime"]).timestamp())
    return history


def _any_at_limit(instances: list[Obj]) -> bool:
    return any((instance.get("status") or {}).get("reason") == HOURLY_LIMIT for instance in instances)
