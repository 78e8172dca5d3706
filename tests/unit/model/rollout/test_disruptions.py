"""Budgets count and round as in Kubernetes, and a strategy spares at least one replica."""

from dataclasses import replace

import pytest

from veil.errors import ManifestInvalid
from veil.model.manifest.validation.validate import read
from veil.model.rollout.disruptions import CountedPod, budget_spares, count_budget, strategy_spares
from veil.model.rollout.state import Desired
from veil.model.rollout.strategy import Strategy

READY = CountedPod(workload="web", replicas=7, labels={"app": "web"}, is_running=True, is_ready=True, is_available=True)
LEAVING, UNREADY = replace(READY, is_leaving=True), replace(READY, is_ready=False, is_available=False)
WEB = {"selector": {"matchLabels": {"app": "web"}}}


@pytest.mark.parametrize(
    ("spec", "allowed"),
    [
        (WEB | {"minAvailable": 2}, 3),
        (WEB | {"minAvailable": "50%"}, 1),
        (WEB | {"maxUnavailable": "30%"}, 1),
        (WEB | {"maxUnavailable": 1}, 0),
        ({"selector": {}, "minAvailable": "50%"}, 2),
        ({"minAvailable": 1}, 0),
    ],
)
def test_a_budget_counts_missing_and_leaving_pods_as_unavailable(spec, allowed):
    other = replace(READY, workload="db", replicas=1, labels={})
    assert count_budget(spec, [*[READY] * 5, LEAVING, other]).allowed == allowed


def test_a_pod_that_is_not_ready_follows_the_policy():
    spec, pods = WEB | {"minAvailable": 2}, [READY, UNREADY]
    assert not budget_spares(spec, UNREADY, pods)
    assert budget_spares(spec, UNREADY, [READY, *pods])
    assert budget_spares(spec | {"unhealthyPodEvictionPolicy": "AlwaysAllow"}, UNREADY, pods)
    assert budget_spares(spec, replace(UNREADY, is_running=False), pods)


@pytest.mark.parametrize(("unavailable", "others", "spares"), [(0, 6, True), (0, 5, False), (3, 4, True), (3, 3, False)])
def test_a_strategy_counts_the_replicas_that_have_been_ready_for_long_enough(unavailable, others, spares):
    desired = Desired(generation=1, replicas=7, strategy=Strategy(max_unavailable=unavailable))
    pods = [*[READY] * others, replace(READY, is_available=False), LEAVING]
    assert strategy_spares(desired, LEAVING, pods) is spares
    assert strategy_spares(desired, UNREADY, pods)


@pytest.mark.parametrize(
    "spec", ["minAvailable: '1'", "minAvailable: 101%", "minAvailable: -1", "minAvailable: 1, maxUnavailable: 1"]
)
def test_a_wrong_figure_is_refused(spec):
    with pytest.raises(ManifestInvalid, match="vailable"):
        read(f"{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: web}}, spec: {{{spec}}}}}")
