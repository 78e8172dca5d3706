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
from veil.autoscaling.behavior import ScalingHistory
from veil.autoscaling.budget import GrowthBudget
from veil.autoscaling.decision import ABLE, ScaledWorkload, ScalingDecision, ScalingVerdict, decide
from veil.autoscaling.readings import CpuCount, counts_of, loads_of, waiting_of
from veil.autoscaling.status import not_rescaled, rescaled, status_of
from veil.autoscaling.targets import ScaleTarget, target_of
from veil.errors import Conflict, Refused, VeilError
from veil.manifest.autoscalers import KIND, target_name
from veil.node.scaling.statuses import AutoscalerStatuses
from veil.objects.canonical import Admitted
from veil.placement.ports import ClusterView
from veil.placement.reasons import HOURLY_LIMIT
from veil.placement.rules.company import strangers_of
from veil.placement.rules.eligibility import anchored, eligible
from veil.store.objects import ObjectStore
from veil.types import Clock, Obj, rfc3339
from veil.wire.objects import object_id
from veil.wire.peers.use import InstanceUse

log = logging.getLogger(__name__)

LOOK_S = {"dev": 3.0, "lan": 15.0, "wan": 15.0}
"""The time between two looks, by preset: Kubernetes' default, and less where a person watches."""

Used = Mapping[tuple[str, str], InstanceUse]


@dataclass(slots=True)
class _Memory:
    """Holds what is known of one autoscaler and one workload since this node began to act for them."""

    history: ScalingHistory
    counts: Mapping[str, CpuCount] = field(default_factory=dict)
    unsure: tuple[int, int] | None = None
    """The numbers before and after a write whose outcome is not known."""


@dataclass(frozen=True, slots=True)
class _Look:
    autoscaler: Obj
    workload: Obj
    memory: _Memory
    decision: ScalingDecision
    is_counted: bool

    @property
    def change(self) -> int:
        return int(self.decision.replicas - self.workload["spec"]["replicas"])


class Autoscalers:
    """Acts for the autoscalers that this node is in charge of; ``apply`` is the writer's. :meth:`sync` is one look."""

    def __init__(
        self,
        store: ObjectStore,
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
        self._memories: dict[str, dict[tuple[str, str], _Memory]] = {}
        """By namespace, then by the uids of autoscaler and workload."""
        self._budgets: dict[str, GrowthBudget] = {}

    async def sync(self) -> None:
        """Looks once at all of them. Each winner is asked once, and the writes share a transaction."""
        autoscalers = self._store.list(KIND)
        ours = set(filter(self._statuses.acts, {one["metadata"]["namespace"] for one in autoscalers}))
        self._memories = {namespace: self._memories.get(namespace, {}) for namespace in ours}
        self._budgets = {name: one for name, one in self._budgets.items() if one.used_at(self._clock.now_s())}
        if not ours:
            return
        scaled = {(namespace, target_name(one)) for one in autoscalers if (namespace := one["metadata"]["namespace"]) in ours}
        instances = [
            one for one in self._store.list("Instance") if (one["metadata"]["namespace"], one["spec"]["workload"]) in scaled
        ]
        now_s = self._clock.now_s()  # winners measure soon after the question, however long the slowest answer takes
        used = await self._use.used(instances)
        ends = await asyncio.gather(*(self._look_at(namespace, used, now_s) for namespace in ours), return_exceptions=True)
        for unforeseen in filter(None, ends):
            raise unforeseen

    async def _look_at(self, namespace: str, used: Used, now_s: float) -> None:
        """Decides for one autoscaler after the other, because they share the namespace's budget."""
        if not self._statuses.acts(namespace):
            return
        autoscalers, known = self._store.list(KIND, namespace), self._memories[namespace]
        statuses = [one.get("status") or {} for one in autoscalers]
        statuses += [self._budgets[namespace].shown(now_s)] if namespace in self._budgets else []
        self._budgets[namespace] = GrowthBudget.of(statuses, self._view.policy().replicas_per_hour, now_s)
        self._memories[namespace], looks, promised = {}, [], 0
        for autoscaler in autoscalers:
            target = target_of(autoscaler, autoscalers, self._store.find("Workload", namespace, target_name(autoscaler)))
            if not isinstance(target, ScaleTarget):
                self._show(autoscaler, target, {}, now_s)
                continue
            uids = autoscaler["metadata"]["uid"], target.workload["metadata"]["uid"]
            memory = self._memories[namespace][uids] = known.get(uids) or _Memory(_inherited(autoscaler))
            looks.append(look := self._decide(autoscaler, target, memory, used, promised, now_s))
            promised += max(0, look.change) if look.is_counted else 0
        await asyncio.gather(*(self._carry_out(look, now_s) for look in looks))

    def _decide(self, autoscaler: Obj, target: ScaleTarget, memory: _Memory, used: Used, promised: int, now_s: float) -> _Look:
        """``promised``: the replicas that other autoscalers of the namespace are about to add."""
        workload = target.workload
        namespace, replicas = workload["metadata"]["namespace"], workload["spec"]["replicas"]
        is_counted, has_other_nodes = self._limits_on(workload)
        if memory.unsure is not None and memory.unsure[1] == replicas:
            self._note_step(namespace, memory, replicas - memory.unsure[0], is_counted, now_s)
        memory.unsure = None
        everything = self._store.list("Instance", namespace)
        instances = [one for one in everything if one["spec"]["workload"] == workload["metadata"]["name"]]
        figures = {name: use for one in instances if (use := used.get((namespace, name := one["metadata"]["name"])))}
        is_limited = _any_at_limit(instances) or (is_counted and not has_other_nodes)
        room = 0 if _any_at_limit(everything) else max(0, self._budgets[namespace].room(now_s) - promised)
        seen = ScaledWorkload(
            replicas=replicas,
            requests=target.requests,
            loads=loads_of(replicas, instances, figures, memory.counts, now_s),
            waiting=waiting_of(replicas, instances),
            room=room if is_limited else None,
        )
        decision = decide(autoscaler["spec"], seen, memory.history, now_s)
        memory.history, memory.counts = decision.history, counts_of(instances, figures, now_s)
        return _Look(autoscaler, workload, memory, decision, is_counted)

    def _limits_on(self, workload: Obj) -> tuple[bool, bool]:
        """Returns whether the workload may run on nodes to which the hourly limit applies, and whether on others."""
        of = object_id(workload["metadata"]["namespace"], workload["metadata"]["name"])
        found = anchored(self._view, of)
        if found is None or not self._view.policy().replicas_per_hour:
            return False, True
        able, strangers = eligible(self._view, found.envelope), strangers_of(self._view, of)
        return bool(able & strangers), bool(able - strangers)

    def _note_step(self, namespace: str, memory: _Memory, change: int, is_counted: bool, now_s: float) -> None:
        memory.history = memory.history.with_step(change, now_s)
        if is_counted:
            self._budgets[namespace] = self._budgets[namespace].spend(change, now_s)

    async def _carry_out(self, look: _Look, now_s: float) -> None:
        decision, verdicts = look.decision, dict(look.decision.verdicts)
        fields: Obj = {"currentReplicas": look.workload["spec"]["replicas"], "desiredReplicas": decision.replicas}
        fields |= {"currentMetrics": list(decision.current_metrics)} if decision.current_metrics else {}
        if look.change:
            verdicts[ABLE] = await self._write(look, now_s)
            fields |= {"lastScaleTime": rfc3339(now_s)} if verdicts[ABLE].holds else {}
        self._show(look.autoscaler, verdicts, fields, now_s)

    async def _write(self, look: _Look, now_s: float) -> ScalingVerdict:
        workload, replicas = look.workload, look.decision.replicas
        try:
            await self._apply(Admitted.of({**workload, "spec": {**workload["spec"], "replicas": replicas}}), workload)
        except VeilError as error:
            if not isinstance(error, Conflict | Refused):
                look.memory.unsure = workload["spec"]["replicas"], replicas
            log.info("%s is not scaled: %s: %s", workload["metadata"]["name"], error.reason, error.message)
            return not_rescaled(error)
        self._note_step(workload["metadata"]["namespace"], look.memory, look.change, look.is_counted, now_s)
        return rescaled(look.decision)

    def _show(self, autoscaler: Obj, verdicts: Mapping[str, ScalingVerdict], fields: Obj, now_s: float) -> None:
        spent = self._budgets[autoscaler["metadata"]["namespace"]].shown(now_s)
        self._statuses.show(autoscaler, status_of(autoscaler, verdicts, fields | spent, now_s))


def _inherited(autoscaler: Obj) -> ScalingHistory:
    """Returns the history with which this node begins: it knows only when the number last changed."""
    history = ScalingHistory()
    with suppress(KeyError, ValueError):
        return replace(history, unknown_step_s=datetime.fromisoformat(autoscaler["status"]["lastScaleTime"]).timestamp())
    return history


def _any_at_limit(instances: list[Obj]) -> bool:
    return any((instance.get("status") or {}).get("reason") == HOURLY_LIMIT for instance in instances)
