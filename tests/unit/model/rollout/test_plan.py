"""The plan, applied again and again: it ends, it ends right, and on the way it keeps its bounds."""

import random
from collections.abc import Callable
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.doubles.api import an_instance
from tests.unit.model.rollout.observed import OBSERVED, seen
from veil.host.agent.status import PORT_TAKEN
from veil.model.rollout.instance import observed_of
from veil.model.rollout.plan import is_steady, next_step, plan
from veil.model.rollout.state import Desired, Observed, RolloutStep
from veil.model.rollout.strategy import Strategy, StrategyType, strategy_of

Planner = Callable[[Desired, list[Observed]], RolloutStep]
ROLLING = StrategyType.ROLLING_UPDATE
RECREATE = StrategyType.RECREATE

FIGURES = st.tuples(st.integers(0, 4), st.integers(0, 4)).filter(any)
STRATEGIES = st.builds(
    lambda kind, figures: Strategy(type=kind, max_surge=figures[0], max_unavailable=figures[1]),
    st.sampled_from(StrategyType),
    FIGURES,
)
DESIRED = st.builds(
    lambda generation, replicas, strategy: Desired(generation=generation, replicas=replicas, strategy=strategy),
    st.integers(1, 4),
    st.integers(0, 6),
    STRATEGIES,
)


def alive(instances: list[Observed]) -> list[Observed]:
    return [one for one in instances if one.phase != "Terminating"]


def available(instances: list[Observed]) -> int:
    return sum(one.available for one in instances)


def apply(step: RolloutStep, instances: list[Observed], *, slow: random.Random) -> list[Observed]:
    """What a cluster makes of a step: some removed ones linger as Terminating, new ones are not ready yet."""
    left = []
    for one in instances:
        if one.name not in step.remove:
            left.append(one)
        elif slow.random() < 0.5:
            left.append(replace(one, phase="Terminating", ready=False))
    return left + [seen(generation, replica, ready=False, phase="") for generation, replica in step.create]


def live(instances: list[Observed], slow: random.Random) -> list[Observed]:
    """Time passes: what ends, ends; what starts becomes ready, sooner or later."""
    moved = []
    for one in instances:
        if slow.random() < 0.3:
            moved.append(one)
        elif one.phase != "Terminating":
            moved.append(replace(one, phase=one.phase if one.phase == "Succeeded" else "Running", ready=True))
    return moved


def settle(desired: Desired, instances: list[Observed], seed: int, planner: Planner = plan) -> None:
    """Run to rest; fail when it does not come to rest, rests elsewhere, or breaks a bound on the way."""
    slow = random.Random(seed)
    for _ in range(200):
        step = planner(desired, instances)
        before = instances
        instances = apply(step, instances, slow=slow)
        check_step(desired, before, instances, step)
        instances = live(instances, slow)
        if not planner(desired, instances) and all(one.available for one in instances):
            assert [one.generation for one in instances] == [desired.generation] * desired.replicas, "at rest at the wrong place"
            return
    raise AssertionError("the plan does not come to rest")


def check_step(desired: Desired, before: list[Observed], after: list[Observed], step: RolloutStep) -> None:
    surge = desired.strategy.max_surge if desired.strategy.type is ROLLING else 0
    if step.create:
        assert len(alive(after)) <= desired.replicas + surge, "more than replicas + surge"
        assert {generation for generation, _ in step.create} == {desired.generation}
        assert len(set(step.create)) == len(step.create)
        assert not {f"w-{g}-{r}" for g, r in step.create} & {one.name for one in before}, "created twice"
        assert all(replica < desired.replicas for _, replica in step.create)
    if desired.strategy.type is RECREATE and step.create:
        assert all(one.generation == desired.generation for one in before), "an old one was still there"
    if desired.strategy.type is ROLLING:
        floor = desired.replicas - desired.strategy.max_unavailable
        left = [one for one in before if one.name not in step.remove]
        assert available(left) >= min(floor, available(before)), "fewer available than promised"


@pytest.mark.long(in_ci=True)
@settings(max_examples=300, deadline=None)
@given(DESIRED, OBSERVED, st.integers(0, 2**32))
def test_every_start_comes_to_rest_at_exactly_the_desired_replicas(desired: Desired, start: list[Observed], seed: int) -> None:
    settle(desired, start, seed)


@pytest.mark.long(in_ci=True)
@settings(max_examples=200, deadline=None)
@given(DESIRED, OBSERVED)
def test_a_terminating_instance_is_left_alone(desired: Desired, start: list[Observed]) -> None:
    ending = {one.name for one in start if one.phase == "Terminating"}
    assert not ending & set(plan(desired, start).remove)


@pytest.mark.parametrize(
    "broken",
    [
        pytest.param(lambda d, o: RolloutStep(create=plan(d, o).create), id="removes nothing"),
        pytest.param(lambda d, o: RolloutStep(create=_all_missing(d, o), remove=plan(d, o).remove), id="ignores the surge"),
        pytest.param(lambda d, o: RolloutStep(create=plan(d, o).create, remove=_all_old(d, o)), id="removes old ones too early"),
    ],
)
def test_broken_twins_are_caught(broken: Planner) -> None:
    desired = Desired(generation=2, replicas=3)
    with pytest.raises(AssertionError):
        settle(desired, [seen(1, replica) for replica in range(3)], 1, broken)


def _all_missing(desired: Desired, observed: list[Observed]) -> tuple[tuple[int, int], ...]:
    there = {(one.generation, one.replica) for one in observed}
    return tuple((desired.generation, n) for n in range(desired.replicas) if (desired.generation, n) not in there)


def _all_old(desired: Desired, observed: list[Observed]) -> tuple[str, ...]:
    return tuple(one.name for one in alive(observed) if one.generation != desired.generation)


def test_first_rollout_creates_all_at_once() -> None:
    assert plan(Desired(generation=1, replicas=3), []) == RolloutStep(create=((1, 0), (1, 1), (1, 2)))


def test_scale_down_removes_the_highest_numbers_first() -> None:
    step = plan(Desired(generation=1, replicas=2), [seen(1, n) for n in (0, 3, 1, 2)])
    assert step == RolloutStep(remove=("w-1-3", "w-1-2"))


def test_a_smaller_next_generation_removes_the_highest_numbers_first() -> None:
    assert plan(Desired(generation=2, replicas=1), [seen(1, n) for n in range(3)]).remove == ("w-1-2", "w-1-1")


def test_a_gap_is_filled_with_the_lowest_number() -> None:
    assert plan(Desired(generation=1, replicas=3), [seen(1, 0), seen(1, 2)]) == RolloutStep(create=((1, 1),))


def test_rolling_update_creates_then_waits_then_removes() -> None:
    desired = Desired(generation=2, replicas=2)
    old = [seen(1, 0), seen(1, 1)]
    assert plan(desired, old) == RolloutStep(create=((2, 0),))
    assert plan(desired, [*old, seen(2, 0, ready=False)]) == RolloutStep()
    assert plan(desired, [*old, seen(2, 0)]) == RolloutStep(create=((2, 1),), remove=("w-1-1",))


def test_recreate_removes_first_and_waits_until_the_old_ones_are_gone() -> None:
    desired = Desired(generation=2, replicas=2, strategy=Strategy(type=RECREATE))
    assert plan(desired, [seen(1, 0), seen(1, 1)]) == RolloutStep(remove=("w-1-1", "w-1-0"))
    assert plan(desired, [seen(1, 0, phase="Terminating")]) == RolloutStep()
    assert plan(desired, []) == RolloutStep(create=((2, 0), (2, 1)))


def test_an_old_one_that_lost_its_report_is_not_removed_early() -> None:
    silent = [seen(1, n, ready=False, phase="") for n in range(3)]
    assert plan(Desired(generation=2, replicas=3), silent) == RolloutStep(create=((2, 0),))


def test_old_ones_that_do_not_serve_go_before_those_that_do() -> None:
    step = plan(Desired(generation=2, replicas=2), [seen(1, 0, ready=False), seen(1, 1), seen(2, 0)])
    assert step.remove == ("w-1-0",)


def on(node: str, generation: int, replica: int, *, ready: bool = True) -> Observed:
    return replace(seen(generation, replica, ready=ready), node=node)


@pytest.mark.parametrize("surge_at", "abc")
def test_only_the_extra_replica_needs_new_room_where_each_node_has_one(surge_at: str) -> None:
    """The others take the places of old ones, so two full nodes do not stop the rollout."""
    desired = Desired(generation=2, replicas=3)
    instances = {one.name: one for one in (on("a", 1, 0), on("b", 1, 1), on("c", 1, 2), on(surge_at, 2, 0))}
    while step := plan(desired, instances.values()):
        (freed,) = [instances.pop(name).node for name in step.remove]
        instances |= {new.name: new for new in (on(freed, *number) for number in step.create)}
    assert sorted((one.generation, one.node) for one in instances.values()) == [(2, "a"), (2, "b"), (2, "c")]


def test_a_daemon_sets_old_instance_goes_where_its_successor_is_ready() -> None:
    desired = Desired(generation=2, replicas=3, every_node=True, strategy=Strategy(max_surge=2))
    instances = [on("a", 1, 0), on("b", 1, 1), on("c", 1, 2), on("a", 2, 0), on("b", 2, 1, ready=False)]
    assert plan(desired, instances).remove == ("w-1-0",)


def test_a_finished_run_is_not_run_again() -> None:
    finished = seen(1, 0, ready=False, phase="Succeeded")
    assert plan(Desired(generation=1, replicas=1), [finished]) == RolloutStep()


def test_a_generation_that_was_taken_back_is_replaced_too() -> None:
    assert plan(Desired(generation=1, replicas=1), [seen(2, 0), seen(1, 0)]).remove == ("w-2-0",)


@pytest.mark.parametrize(
    ("spec", "surge", "unavailable"),
    [
        ({"replicas": 1}, 1, 0),
        ({"replicas": 30}, 8, 0),
        ({"replicas": 4, "strategy": {"type": "RollingUpdate", "maxSurge": 2, "maxUnavailable": 1}}, 2, 1),
        ({"replicas": 10, "strategy": {"maxSurge": "0%", "maxUnavailable": "25%"}}, 0, 2),
        ({"replicas": 1, "strategy": {"maxSurge": 0, "maxUnavailable": "25%"}}, 0, 1),
        ({"replicas": 0}, 0, 1),
    ],
)
def test_strategy_figures(spec: dict[str, object], surge: int, unavailable: int) -> None:
    strategy = strategy_of(spec)
    assert (strategy.max_surge, strategy.max_unavailable) == (surge, unavailable)


@pytest.mark.parametrize("figures", [(0, 0), (-1, 1), (1, -1)])
def test_impossible_strategies_are_refused(figures: tuple[int, int]) -> None:
    with pytest.raises(ValueError, match="maxUnavailable"):
        Strategy(max_surge=figures[0], max_unavailable=figures[1])


def test_an_old_instance_makes_room_for_a_new_one_that_waits_for_its_port() -> None:
    """Without this the two wait for each other for ever."""
    old = [observed_of(an_instance(f"w-1-{replica}", node=f"node-{replica}")) for replica in (0, 1)]
    new = observed_of(an_instance("w-2-0", "Creating", node="node-1", reason=PORT_TAKEN))
    desired = Desired(generation=2, replicas=2, strategy=Strategy(max_surge=1, max_unavailable=0))
    assert plan(desired, [*old, new]).remove == ("w-1-1",)
    elsewhere = observed_of(an_instance("w-2-0", "Creating", node="node-2", reason=PORT_TAKEN))
    assert not plan(desired, [*old, elsewhere]).remove, "another workload's instance has the port there"


@pytest.mark.long(in_ci=True)
@given(DESIRED, st.data())
def test_a_steady_workload_has_no_next_step_however_its_instances_fare(desired: Desired, data: st.DataObject) -> None:
    flags = {name: data.draw(st.booleans()) for name in ("ends", "paused", "ordered", "parallel", "is_over")}
    desired = replace(desired, **flags, parallelism=data.draw(st.none() | st.integers(0, 3)))
    exact = [seen(desired.generation, replica) for replica in range(desired.replicas)]
    observed = exact[data.draw(st.integers(0, 1)) :] + data.draw(OBSERVED)[:1]
    if is_steady(desired, observed):
        phases = st.sampled_from(["", "Pending", "Running", "Succeeded", "Failed"])
        later = [replace(one, phase=data.draw(phases), ready=data.draw(st.booleans())) for one in observed]
        assert not next_step(desired, later)


def test_a_workload_is_steady_with_exactly_its_replicas_unless_it_ends() -> None:
    desired, exact = Desired(generation=2, replicas=2), [seen(2, 0), seen(2, 1, ready=False)]
    assert is_steady(desired, exact)
    assert not any(is_steady(replace(desired, **work), exact) for work in ({"ends": True}, {"is_over": True}, {"parallelism": 1}))
    assert not is_steady(desired, exact[:1])
    assert not is_steady(desired, [*exact, seen(1, 0, phase="Terminating")])


@given(DESIRED, OBSERVED, st.booleans(), st.booleans())
def test_phases_before_the_end_are_the_same_to_a_plan(
    desired: Desired, observed: list[Observed], ordered: bool, ends: bool
) -> None:
    """The controllers are not told of changes between them. A phase only chooses among too many."""
    desired = replace(desired, ordered=ordered, ends=ends)
    unsaid = [replace(one, phase="") if one.phase in ("Pending", "Creating", "Running") else one for one in observed]
    one, other = next_step(desired, unsaid), next_step(desired, observed)
    assert (one.create, len(one.remove)) == (other.create, len(other.remove))
