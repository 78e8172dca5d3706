"""The number that an autoscaler chooses, look after look, in virtual time."""

import random
from typing import Any

import pytest

from veil.base.types import Obj
from veil.features.autoscaling.rules.behavior import ScalingHistory
from veil.features.autoscaling.rules.budget import GrowthBudget
from veil.features.autoscaling.rules.decision import ABLE, ACTIVE, LIMITED, ScaledWorkload, ScalingDecision, decide
from veil.features.autoscaling.rules.readings import ReplicaLoad
from veil.model.manifest.autoscalers import cpu_metric

LOOK_S = 15
REQUESTS = {"main": {"cpu": 100, "memory": 1000}}
MISSING, PENDING = ReplicaLoad(), ReplicaLoad(is_pending=True)
WARMING = ReplicaLoad(use={"cpu": {"main": 100}, "memory": {"main": 0}}, is_warming=True)
AT_ONCE = {"scaleDown": {"stabilizationWindowSeconds": 0}}
MEMORY = {"type": "Resource", "resource": {"name": "memory", "target": {"type": "AverageValue", "averageValue": "500"}}}
QUEUE = {"type": "External", "external": {}}


def using(cpu: int, memory: int = 0) -> ReplicaLoad:
    return ReplicaLoad(use={"cpu": {"main": cpu}, "memory": {"main": memory}})


def spec(**fields: Any) -> Obj:
    return {"minReplicas": 1, "maxReplicas": 100, "metrics": [cpu_metric(50)], "behavior": AT_ONCE, **fields}


def once(loads: list[ReplicaLoad], of: Obj | None = None, **seen: Any) -> ScalingDecision:
    workload = ScaledWorkload(**{"replicas": len(loads), "requests": REQUESTS, "loads": loads, **seen})
    return decide(of or spec(), workload, ScalingHistory(), 0)


def follow(of: Obj, replicas: int, uses: list[int | None], history: ScalingHistory | None = None) -> list[int]:
    """Returns the number after each look, at which every replica uses so much; None: no node answers."""
    history, numbers = history or ScalingHistory(), []
    for look, use in enumerate(uses):
        loads = [MISSING if use is None else using(use)] * replicas
        made = decide(of, ScaledWorkload(replicas=replicas, requests=REQUESTS, loads=loads), history, look * LOOK_S)
        history, replicas = made.history.with_step(made.replicas - replicas, look * LOOK_S), made.replicas
        numbers.append(replicas)
    return numbers


@pytest.mark.parametrize(
    ("loads", "expected"),
    [
        ([using(100)] * 3, 6),
        ([using(25)] * 4, 2),
        ([using(55)] * 10, 10),
        ([using(56)] * 10, 12),
        ([using(45)] * 10, 10),
        ([using(44)] * 10, 9),
        ([using(0)] * 3, 1),
        ([using(100), MISSING, MISSING], 3),
        ([using(100), using(100), MISSING], 4),
        ([using(100), using(60), PENDING], 3),
        ([using(100), WARMING, WARMING], 3),
        ([using(10), WARMING, PENDING], 1),
        ([using(10), MISSING, MISSING], 3),
        ([*[using(0)] * 5, MISSING], 2),
    ],
)
def test_the_number_follows_the_use_and_doubt_counts_against_a_change(loads: list[ReplicaLoad], expected: int) -> None:
    assert once(loads).replicas == expected


def test_the_metric_that_needs_most_decides() -> None:
    made = once([using(10, 1000)] * 2, spec(metrics=[cpu_metric(50), MEMORY]))
    assert (made.replicas, made.cause) == (4, "memory above target")
    assert made.current_metrics[0]["resource"]["current"] == {"averageValue": "10m", "averageUtilization": 10}


def test_one_container_can_be_measured_alone() -> None:
    requests, load = REQUESTS | {"proxy": {"cpu": 900}}, ReplicaLoad(use={"cpu": {"main": 100, "proxy": 0}})
    alone = {"type": "ContainerResource", "containerResource": {**cpu_metric(50)["resource"], "container": "main"}}
    assert once([load] * 2, requests=requests).replicas == 1
    assert once([load] * 2, spec(metrics=[alone]), requests=requests).replicas == 4
    assert once([load], spec(metrics=[alone]), requests={"a": {}}).verdicts[ACTIVE].reason == "FailedGetContainerResourceMetric"


def test_a_metric_without_figures_lets_others_add_replicas_and_never_remove_them() -> None:
    both = spec(metrics=[cpu_metric(50), QUEUE])
    assert once([using(100)] * 2, both).replicas == 4
    idle = once([using(0)] * 2, both)
    assert (idle.replicas, idle.verdicts[ACTIVE][:2]) == (2, (False, "FailedGetExternalMetric"))


def test_a_missing_request_is_named() -> None:
    made = once([using(100)], requests={"main": {"cpu": 0}})
    assert (made.replicas, made.verdicts[ACTIVE].reason) == (1, "FailedGetResourceMetric")
    assert "missing request for cpu in container main" in made.verdicts[ACTIVE].message


def test_the_range_holds_without_figures_and_zero_pauses() -> None:
    narrow = spec(minReplicas=2, maxReplicas=3)
    assert [once([MISSING] * count, narrow).replicas for count in range(5)] == [0, 2, 2, 3, 3]
    assert once([], narrow).verdicts[ACTIVE].reason == "ScalingDisabled"


@pytest.mark.parametrize(
    ("use", "fields", "seen", "expected"),
    [
        (100, {}, {}, (8, "DesiredWithinRange")),
        (100, {"maxReplicas": 5}, {}, (5, "TooManyReplicas")),
        (0, {"minReplicas": 3}, {}, (3, "TooFewReplicas")),
        (100, {}, {"room": 2}, (6, "HourlyLimit")),
        (100, {}, {"waiting": 1}, (4, "ReplicasWait")),
        (25, {}, {"waiting": 1, "room": 0}, (2, "DesiredWithinRange")),
        (100, {"behavior": {"scaleUp": {"selectPolicy": "Disabled"}}}, {}, (4, "ScaleUpLimit")),
        (0, {"behavior": {"scaleDown": {"selectPolicy": "Disabled", **AT_ONCE["scaleDown"]}}}, {}, (4, "ScaleDownLimit")),
        (70, {"behavior": {"scaleUp": {"tolerance": 0.5}}}, {}, (4, "DesiredWithinRange")),
    ],
)
def test_the_condition_names_what_holds_the_number_back(use: int, fields: Obj, seen: Obj, expected: tuple[int, str]) -> None:
    made = once([using(use)] * 4, spec(**fields), **seen)
    assert (made.replicas, made.verdicts[LIMITED].reason) == expected


def test_by_default_it_grows_by_four_or_doubles() -> None:
    assert follow(spec(metrics=[cpu_metric(1)]), 1, [100] * 4) == [5, 10, 20, 40]


def test_a_node_that_takes_over_shrinks_only_after_a_whole_window_of_figures() -> None:
    assert follow(spec(behavior={}), 8, [0] * 21) == [8] * 20 + [1]
    assert follow(spec(behavior={}), 8, [None] * 40 + [0] * 20) == [8] * 59 + [1]
    assert once([using(0)] * 2, spec(behavior={})).verdicts[ABLE].reason == "ScaleDownStabilized"


def test_a_window_lets_a_short_peak_pass() -> None:
    patient = spec(behavior={"scaleUp": {"stabilizationWindowSeconds": 30}})
    assert follow(patient, 2, [50, 100, 50, 100, 100]) == [2, 2, 2, 2, 4]


@pytest.mark.parametrize(("select", "expected"), [("Max", [72, 72, 64, 64, 57]), ("Min", [76, 76, 72, 72, 68])])
def test_policies_limit_each_period(select: str, expected: list[int]) -> None:
    policies = [{"type": "Pods", "value": 4, "periodSeconds": 30}, {"type": "Percent", "value": 10, "periodSeconds": 30}]
    slow = spec(behavior={"scaleDown": {"stabilizationWindowSeconds": 0, "policies": policies, "selectPolicy": select}})
    assert follow(slow, 80, [0] * 5) == expected
    assert follow(slow, 80, [0] * 3, ScalingHistory(unknown_step_s=-1)) == [80, 80, expected[0]], "another node's step counts"


def test_a_week_of_wild_load_leaves_half_of_the_hourly_limit() -> None:
    chance, budget, replicas, added, limited = random.Random(1), GrowthBudget(8), 1, 0, 0
    for now_s in range(0, 7 * 24 * 3600, 600):
        loads = [using(chance.choice((5, 100, 100)))] * replicas
        seen = ScaledWorkload(replicas=replicas, requests=REQUESTS, loads=loads, room=budget.room(now_s))
        made = decide(spec(), seen, ScalingHistory(), now_s)
        budget = GrowthBudget.of([budget.spend(made.replicas - replicas, now_s).to_status(now_s), {"veilAllowance": 3}], 8, now_s)
        added, replicas = added + max(0, made.replicas - replicas), made.replicas
        limited += made.verdicts[LIMITED].reason == "HourlyLimit"
        assert added <= 96 + 4 * now_s / 3600 + 0.5
    assert limited
    assert added > 4 * 7 * 24
