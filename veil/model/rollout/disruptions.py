"""Decides whether a drain may stop a Pod now, by its workload's strategy and by PodDisruptionBudgets. Pure.

Budgets count as in Kubernetes' disruption controller and its eviction API. A replica never runs on two nodes, so a move cannot
surge: a strategy that allows no replica to be unavailable is read as allowing one.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from veil.base.types import Obj
from veil.model.kube_rules.selectors import selects
from veil.model.rollout.state import Desired
from veil.model.rollout.strategy import figure_of


@dataclass(frozen=True, slots=True, kw_only=True)
class CountedPod:
    """Describes one Pod of a namespace. ``replicas`` is its workload's count."""

    workload: str
    replicas: int
    labels: Mapping[str, str]
    is_running: bool
    is_ready: bool
    is_available: bool
    """True if it has been ready for ``minReadySeconds``."""
    is_leaving: bool = False


@dataclass(frozen=True, slots=True)
class BudgetCount:
    """Holds the figures of a budget's status."""

    expected: int
    healthy: int
    desired: int

    @property
    def allowed(self) -> int:
        return max(0, self.healthy - self.desired)


def count_budget(spec: Obj, pods: Collection[CountedPod]) -> BudgetCount:
    """Returns the status figures of a valid budget, given all ``pods`` of its namespace."""
    selected = [pod for pod in pods if _covers(spec, pod)]
    healthy = sum(pod.is_ready and not pod.is_leaving for pod in selected)
    replicas = sum({pod.workload: pod.replicas for pod in selected}.values())
    if "maxUnavailable" in spec:
        return BudgetCount(replicas, healthy, max(0, replicas - figure_of(spec["maxUnavailable"], replicas, round_up=True)))
    min_available = spec.get("minAvailable", 0)
    return BudgetCount(
        len(selected) if isinstance(min_available, int) else replicas, healthy, figure_of(min_available, replicas, round_up=True)
    )


def budget_spares(spec: Obj, pod: CountedPod, pods: Collection[CountedPod]) -> bool:
    """True if a valid budget lets ``pod`` stop. In ``pods`` it is already marked as leaving."""
    if not _covers(spec, pod) or not pod.is_running:
        return True
    if not pod.is_ready and spec.get("unhealthyPodEvictionPolicy") == "AlwaysAllow":
        return True
    count = count_budget(spec, pods)
    return count.healthy >= count.desired


def strategy_spares(desired: Desired, pod: CountedPod, pods: Collection[CountedPod]) -> bool:
    """True if its workload has enough other available replicas for ``pod`` to stop. In ``pods`` it is marked as leaving."""
    available = sum(other.workload == pod.workload and other.is_available and not other.is_leaving for other in pods)
    return not pod.is_ready or available >= desired.replicas - max(1, desired.strategy.max_unavailable)


def _covers(spec: Obj, pod: CountedPod) -> bool:
    return "selector" in spec and selects(spec["selector"], pod.labels)
