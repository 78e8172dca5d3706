"""A replica that fits nowhere costs few decisions, and is placed soon after room appears."""

import os
from dataclasses import replace
from itertools import count
from random import Random as Dice

import pytest

from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import NODE, SMALL
from tests.unit.secrecy.placement.simulator.waiting import DAY_S, HALF, HOUR_S, HUGE, WaitingWorld, use_short_hours, workload_of
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.backlog import Backlog
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.simulation

DECISIONS_PER_DAY_MAX = 60
PLACED_WITHIN_S = 30
STANDARD_EPOCH = 217_248
"""How many decisions an epoch of 2 of 3 with the parameters ``flooded`` and the plan ``standard`` allows."""


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def hands_nothing_over(node):
    node.core.coordinator.handover.view_changed = list


@pytest.mark.long
def test_each_term_s_coordinator_goes_on_with_the_pause_of_the_last(monkeypatch):
    def decisions_in_six_hours(**more):
        world = WaitingWorld([waiting := workload_of("too-big", 1, HUGE)], **more)
        world.pass_s(6 * HOUR_S)
        (acting,) = (node for node in world.nodes if node.core.coordinator.shards.is_acting(shard_of(waiting.id)))
        assert acting.core.coordinator._conditions.last_shown(world.keys[0])[0] == reasons.NO_NODE_FITS
        return world.decisions_about(waiting)

    use_short_hours(monkeypatch)
    assert decisions_in_six_hours() <= 20 < 2 * 20 <= decisions_in_six_hours(customise=hands_nothing_over)


def scales_down(world, filler):
    world.scale(filler, 3)


def grows(world, filler):
    world.nodes[3].capacity._total = replace(NODE, memory_bytes=2 * NODE.memory_bytes)


@pytest.mark.long
@pytest.mark.parametrize("makes_room", [scales_down, grows])
def test_a_replica_that_has_waited_for_long_is_placed_within_half_a_minute_of_room(makes_room):
    settings = replace(LAN, tick_s=1.0, cover_tick_s=0.0, finality="latest")
    world = WaitingWorld([filler := workload_of("filler", 4, HALF)], settings=settings)
    world.until(world.all_run_once, within_s=60)
    world.add(waiting := workload_of("waiting", 1, HALF))
    world.pass_s(20)
    for node in world.nodes:
        if entry := node.core.coordinator.backlog.get(world.keys[-1]):
            entry.attempts = 20
    world.pass_s(60)
    before = world.decisions_about(waiting)
    world.pass_s(2 * PLACED_WITHIN_S)
    assert world.decisions_about(waiting) == before, "its timer is far away"
    makes_room(world, filler)
    world.until(lambda: world.runs_all_of(waiting), within_s=PLACED_WITHIN_S)


@pytest.mark.long
def test_days_of_sixteen_nodes_with_five_replicas_that_fit_nowhere(monkeypatch):
    """Each placement replaces an earlier one, so each brings news of room. ``make soak-waiting`` runs whole days."""
    use_short_hours(monkeypatch)
    hours, names = int(os.environ.get("VEIL_SIM_HOURS", "2")), count()
    world = WaitingWorld(waiting := [workload_of(f"too-big-{number}", 1, HUGE) for number in range(5)], nodes=16)
    waiting, placed, day_began = list(waiting), [], [0] * 5
    world.watch.partial = world.watch.made = world.watch.sent = lambda *arguments, **more: None  # it knows no draws
    for number in range(1, hours * 100 // 24 + 1):
        world.add(workload := workload_of(f"small-{next(names)}", 1, SMALL))
        world.until(lambda workload=workload: world.runs_all_of(workload), within_s=2 * HOUR_S)
        placed.append(workload)
        if len(placed) > 4:
            world.scale(placed[0], 0)
            world.workloads.remove(placed.pop(0))
        world.pass_s(max(0.0, world.began + number * DAY_S / 100 - world.now))
        spent = [world.decisions_about(one) for one in waiting]
        assert max(now - then for now, then in zip(spent, day_began, strict=True)) <= DECISIONS_PER_DAY_MAX
        if number % 100 == 0:
            print(f"day {number // 100}: {spent} about what waits, {world.nodes[0].journal.rounds.count(1)} in all")
            day_began = spent


def attempts_s(table, news_s, days, *, decisions=1):
    """Returns when the backlog lets a replica be tried that never fits; ``news_s`` are the times of news of room."""
    local = replace(table.local(0), settings=LAN)
    backlog, began_s, times_s = Backlog(local), table.clock.time_s, []
    backlog.set_wanted([WantedReplica(table.workload.id, 1, 0, "team", "web")])
    (entry,), news_s = backlog.entries(), sorted(news_s, reverse=True)
    while entry.due_s < began_s + days * 86_400:
        if news_s and began_s + news_s[-1] < entry.due_s:
            table.clock.time_s = began_s + news_s.pop()
            backlog.room_appeared()
            continue
        table.clock.time_s = entry.due_s
        entry.decisions = decisions + (not entry.optimistic)
        times_s += [entry.due_s - began_s] * entry.decisions
        backlog.wait_for_room([entry], None)
    return times_s


def most_in_a_day(times_s):
    return next(
        most for most in count(1) if all(late - early > 86_400 for early, late in zip(times_s, times_s[most:], strict=False))
    )


@pytest.mark.parametrize("decisions", [1, 3])
@pytest.mark.parametrize("news_per_day", [0, 100, 2000])
def test_no_day_costs_more_than_sixty_decisions_however_often_room_appears(table, news_per_day, decisions):
    dice = Dice(news_per_day)
    news_s = [dice.uniform(0, 3 * 86_400) for _ in range(3 * news_per_day)]
    assert 24 <= most_in_a_day(attempts_s(table, news_s, 3, decisions=decisions)) <= DECISIONS_PER_DAY_MAX


def test_news_of_room_is_followed_at_once_unless_there_was_too_much_of_it(table):
    news_s = [600 + 2 * 3600 * number for number in range(24)]
    times_s = attempts_s(table, news_s, 2)
    assert all(any(0 <= at_s - heard_s <= LAN.backoff_min_s for at_s in times_s) for heard_s in news_s)


@pytest.mark.long(in_ci=True)
def test_a_year_of_a_hundred_placements_a_day_and_five_waiting_replicas_fits_into_one_epoch(table):
    """A placement takes two decisions at most, unless nodes refuse it."""
    dice = Dice(1)
    waiting = len(attempts_s(table, [dice.uniform(0, 365 * 86_400) for _ in range(36_500)], 365))
    assert 5 * waiting + 2 * 36_500 < 0.8 * STANDARD_EPOCH
