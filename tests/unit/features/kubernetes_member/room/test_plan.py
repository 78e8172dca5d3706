"""How a quota is cut into placeholders, and how pods and quotas are read."""

import itertools
import random
from dataclasses import replace

import pytest

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Figures, Obj, together
from veil.features.kubernetes_member.room.amounts import each, fits, requests_of
from veil.features.kubernetes_member.room.placeholder import placeholder_pod
from veil.features.kubernetes_member.room.plan import PLACEHOLDERS_MAX, SIZE_MAX, plan, size_of
from veil.features.kubernetes_member.room.quotas import given_quota
from veil.features.kubernetes_member.room.survey import PlaceholderPod, PlaceholderState, survey

SETTINGS = KubernetesSettings()
_UIDS = map(str, itertools.count())


def figures(cpu_milli: int, memory_gib: int = 0, gpu_count: int = 0) -> Figures:
    return Figures(cpu_milli=cpu_milli, memory_bytes=memory_gib << 30, disk_bytes=0, gpu_count=gpu_count)


def holding(name: str, held: Figures, machine: str = "a") -> PlaceholderPod:
    state = PlaceholderState.HOLDS if machine else PlaceholderState.WAITS
    return PlaceholderPod(name=name, uid=next(_UIDS), figures=held, machine=machine, state=state)


def settled(there: list[PlaceholderPod], wanted: Figures, quota: Figures) -> list[PlaceholderPod]:
    """Follows the plan until it has no step left, and checks the bounds after each."""
    size, most = size_of(quota)
    for _ in range(4 * PLACEHOLDERS_MAX):
        steps = plan(there, wanted, size=size, most=most)
        if not steps.remove and not steps.add:
            return there
        there = [one for one in there if one not in steps.remove] + list(itertools.starmap(holding, steps.add.items()))
        assert len({one.name for one in there}) == len(there) <= most <= PLACEHOLDERS_MAX
        assert fits(together(one.figures for one in there), wanted)
    raise AssertionError("the plan does not come to rest")


@pytest.mark.parametrize(("quota", "count"), [(figures(100, 1), 4), (figures(2000, 8), 8), (figures(24_000, 64), 16)])
def test_a_larger_quota_has_more_parts(quota: Figures, count: int) -> None:
    there = settled([], quota, quota)
    assert (len(there), together(one.figures for one in there)) == (count, quota)


def test_a_very_large_quota_is_held_in_parts_that_fit_on_a_machine() -> None:
    quota = figures(1_000_000, 4000, 100)
    there = settled([], quota, quota)
    assert len(there) == PLACEHOLDERS_MAX
    assert all(fits(one.figures, SIZE_MAX) for one in there)


@pytest.mark.parametrize("gpus", [1, 4, 12, 100])
def test_gpus_come_with_cpu_and_leave_half_of_it(gpus: int) -> None:
    quota = figures(1200, 6, gpus)
    there = [one.figures for one in settled([], quota, quota)]
    assert all(one.cpu_milli and one.memory_bytes for one in there if one.gpu_count)
    assert sum(one.cpu_milli for one in there if not one.gpu_count) >= 590


@pytest.mark.parametrize("seed", range(10))
def test_whatever_comes_and_goes_the_rest_is_held_exactly(seed: int) -> None:
    chance, there = random.Random(seed), list[PlaceholderPod]()
    quota = Figures(cpu_milli=chance.randint(1, 9000), memory_bytes=chance.randint(1, 1 << 35), disk_bytes=1 << 33, gpu_count=2)
    wanted = quota
    for _ in range(30):
        wanted = each(lambda now, most: max(0, min(most, now + chance.randint(-most // 9, most // 7))), wanted, quota)
        there = settled(there, wanted, quota)
        assert together(one.figures for one in there) == wanted


def test_waiting_placeholders_go_first_and_then_the_lonely_ones() -> None:
    part = figures(250, 1)
    there = [holding(name, part, machine) for name, machine in (("waits", ""), ("lonely", "z"), ("one", "a"), ("two", "a"))]
    for count, gone in ((3, ["waits"]), (2, ["waits", "lonely"])):
        assert [one.name for one in plan(there, together([part] * count), size=part, most=8).remove] == gone


def test_the_name_of_a_placeholder_that_leaves_is_not_used() -> None:
    leaving = replace(holding("veil-room-0", figures(1)), state=PlaceholderState.LEAVES)
    steps = plan([leaving], figures(1), size=figures(1), most=4)
    assert (steps.remove, list(steps.add)) == ((), ["veil-room-1"])


def asking(cpu: str, **more: str) -> Obj:
    return {"resources": {"requests": {"cpu": cpu}}} | more


@pytest.mark.parametrize(
    ("spec", "milli"),
    [
        ({"containers": [asking("1"), asking("250m"), {}]}, 1250),
        ({"containers": [asking("1")], "initContainers": [asking("3"), asking("2")]}, 3000),
        ({"containers": [asking("1")], "initContainers": [asking("2", restartPolicy="Always"), asking("500m")]}, 3000),
        ({"containers": [asking("1")], "initContainers": [asking("2", restartPolicy="Always"), asking("4")]}, 6000),
        ({"containers": [asking("1")], "overhead": {"cpu": "250m"}}, 1250),
    ],
)
def test_a_pod_counts_as_the_scheduler_counts_it(spec: Obj, milli: int) -> None:
    assert requests_of(spec, SETTINGS.gpu_resource) == figures(milli)


def by_class(operator: str, *values: str) -> Obj:
    return {"scopeSelector": {"matchExpressions": [{"scopeName": "PriorityClass", "operator": operator, "values": values}]}}


@pytest.mark.parametrize(
    ("scope", "milli"),
    [
        ({}, 350),
        ({"scopes": ["NotTerminating"]}, 350),
        ({"scopes": ["BestEffort"]}, 3800),
        (by_class("Exists"), 400),
        (by_class("DoesNotExist"), 3800),
        (by_class("NotIn", "veil-instance", "veil-placeholder"), 3800),
        (by_class("NotIn", "veil-placeholder"), 700),
        (by_class("In", "veil-placeholder"), 1000),
    ],
)
def test_a_further_quota_bounds_what_it_counts(scope: Obj, milli: int) -> None:
    """The node's own pod takes 100m, and Instances take 200m."""
    own = {"spec": {"hard": {"requests.cpu": "4", "memory": "1Gi"}} | by_class("In", "veil-instance")}
    quota = given_quota([own, {"spec": {"hard": {"cpu": "1", "services": "0"}} | scope}], [("", figures(100))], SETTINGS)
    assert quota.rest(figures(200)) == figures(milli, 1)


def test_quantities_that_veil_would_refuse_are_read() -> None:
    hard = {"requests.cpu": "1", "requests.memory": "107374182400m", "requests.ephemeral-storage": "7Ei"}
    rest = given_quota([{"spec": {"hard": hard} | by_class("In", "veil-instance")}], (), SETTINGS).rest(NOTHING)
    assert (rest.memory_bytes, rest.disk_bytes > 1 << 50) == (107374182, True)


def test_a_quota_without_memory_gives_nothing() -> None:
    assert given_quota([{"spec": {"hard": {"requests.cpu": "1"}}}], (), SETTINGS).rest(NOTHING) == NOTHING


def test_a_quota_on_limits_counts_the_limits_of_all_pods() -> None:
    def pod(priority: str, limit: str) -> Obj:
        container = {"resources": {"requests": {"cpu": "100m"}, "limits": {"cpu": limit}}}
        return {"metadata": {"name": limit, "uid": limit}, "spec": {"priorityClassName": priority, "containers": [container]}}

    own = {"spec": {"hard": {"cpu": "4", "memory": "1Gi"}} | by_class("In", "veil-instance")}
    seen = survey([pod("", "1"), pod("veil-instance", "400m")], [own, {"spec": {"hard": {"limits.cpu": "2"}}}], SETTINGS)
    assert seen.quota.rest(figures(100)).cpu_milli == (2000 - 1000 - 400) // 2


def test_a_placeholders_limits_are_its_requests_or_enough_to_start() -> None:
    def resources(milli: int, size: int, gpus: int = 0) -> Obj:
        held = Figures(cpu_milli=milli, memory_bytes=size, disk_bytes=size, gpu_count=gpus)
        return dict(placeholder_pod("room", held, SETTINGS)["spec"]["containers"][0]["resources"])

    whole = resources(500, 1 << 30, 1)
    assert whole["limits"] == whole["requests"]
    assert resources(1, 1)["limits"] == {"cpu": "100m", "memory": "32Mi", "ephemeral-storage": "16Mi"}
    assert resources(0, 0)["limits"] == {"cpu": "100m", "memory": "32Mi"}
