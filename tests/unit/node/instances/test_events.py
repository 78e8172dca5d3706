"""Events of Instances: what is worth a note, how many there are, and when they go."""

import pytest

from tests.unit.node.events.noted import Noted, instance
from veil.base.types import Obj
from veil.node.instances.events import PER_INSTANCE_MAX, PRUNE_EVERY_S, TOTAL_MAX, TTL_S, events_for_change

PLACEMENT = {"shard": 3, "sequence": 7}


@pytest.fixture
def noted() -> Noted:
    return Noted()


def test_what_is_worth_a_note() -> None:
    running = {"phase": "Running", "reason": "", "ready": True, "placement": PLACEMENT, "node": "node-2"}
    assert events_for_change({}, running) == [
        ("Placed", "on node-2: shard 3, append 7"),
        ("Running", "every container runs and is ready"),
    ]
    assert events_for_change(running, running) == []
    signed = {**running, "placement": {"shard": 3, "leaf": "ab"}}
    assert events_for_change({"phase": "Running"}, signed) == [("Placed", "on node-2: shard 3, signed by two coordinators")]
    assert events_for_change(signed, {**running, "placement": {**PLACEMENT, "leaf": "ab"}}) == [], "the append comes later"
    assert events_for_change(running, {**running, "restarts": 1}) == [("Restarted", "a container was restarted")]
    looping = {**running, "phase": "Creating", "reason": "CrashLoopBackOff", "message": "it ended with 3"}
    assert events_for_change(running, looping) == [("CrashLoopBackOff", "it ended with 3")]


def test_the_same_again_counts_up(noted: Noted) -> None:
    for _ in range(5):
        noted.say(reason="CrashLoopBackOff", message="it ended with 3")
        noted.clock.time_s += 10
        noted.say(phase="Running")
        noted.clock.time_s += 10
    assert noted.all() == [("Warning", "CrashLoopBackOff", 5), ("Normal", "Running", 5)]
    (looping,) = [one for one in noted.store.list("Event") if one["reason"] == "CrashLoopBackOff"]
    assert looping["lastTimestamp"] > looping["firstTimestamp"]
    assert looping["involvedObject"]["name"] == "hello-1-0"


def test_there_is_a_bound_for_each_instance_and_the_oldest_goes(noted: Noted) -> None:
    for number in range(PER_INSTANCE_MAX + 5):
        noted.say(reason=f"Reason{number}")
        noted.clock.time_s += 1
    noted.say("other-1-0", reason="Reason0")
    kept = [reason for _, reason, _ in noted.all()]
    assert len(kept) == PER_INSTANCE_MAX + 1
    assert "Reason4" not in kept
    assert "Reason20" in kept


@pytest.mark.long(in_ci=True)
def test_old_ones_go_and_so_do_the_oldest_of_too_many(noted: Noted) -> None:
    noted.say(reason="PullingImage")
    noted.clock.time_s += TTL_S + 2
    for number in range(TOTAL_MAX + 3):
        noted.store.put(_bare(number, noted.clock.time_s + number))
    noted.events.prune()
    left = noted.store.list("Event")
    assert len(left) == TOTAL_MAX
    assert not any(one["reason"] == "PullingImage" for one in left)
    noted.clock.time_s += PRUNE_EVERY_S / 2
    noted.store.put(_bare(9999, 0))
    noted.events.prune()
    assert len(noted.store.list("Event")) == TOTAL_MAX + 1, "not looked at again so soon"


def _bare(number: int, at_s: float) -> Obj:
    from veil.node.instances.events import _event

    made = _event(instance(f"many-1-{number}"), "Running", "", "", at_s, usual=True)
    return {**made, "metadata": {**made["metadata"], "name": f"e{number}"}}
