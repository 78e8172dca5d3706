"""What a CronJob begins and forgets."""

from typing import Any

import pytest

from veil.base.types import Obj
from veil.model.rollout.runs import Run, run_name, run_of, status, step

HOUR_S = 3600
NOON_S = 1_767_268_800
SPEC: Obj = {"schedule": "0 * * * *"}


def run(hour: int, **state: bool) -> Run:
    return Run(name=run_name("backup", NOON_S + hour * HOUR_S), uid=str(hour), due_s=NOON_S + hour * HOUR_S, **state)


def due(now_h: float, *runs: Run, since_h: float = 0, **spec: Any) -> float | None:
    """The hour for which a run begins."""
    found = step({**SPEC, **spec}, runs, since_s=NOON_S + since_h * HOUR_S, now_s=NOON_S + now_h * HOUR_S)
    return None if found.begin_s is None else (found.begin_s - NOON_S) / HOUR_S


def test_one_run_for_each_time_and_of_several_that_were_missed_the_last() -> None:
    assert due(0.9) is None
    assert due(1) == 1
    assert due(1.1, run(1)) is None
    assert due(4.5, run(1, succeeded=True)) == 4
    assert due(4.5, since_h=4) is None, "it was made after that"
    assert due(2, suspend=True) is None


def test_a_run_that_comes_too_late_is_left_out() -> None:
    assert due(1.2, startingDeadlineSeconds=600) is None
    assert due(1.1, startingDeadlineSeconds=600) == 1


def test_what_has_not_ended() -> None:
    assert due(2, run(1)) == 2
    assert due(2, run(1), concurrencyPolicy="Forbid") is None
    assert due(2.5, run(1, succeeded=True), concurrencyPolicy="Forbid") == 2, "it waited"
    replaced = step({**SPEC, "concurrencyPolicy": "Replace"}, [run(1)], since_s=NOON_S, now_s=NOON_S + 2 * HOUR_S)
    assert ([one.uid for one in replaced.remove], replaced.begin_s) == (["1"], NOON_S + 2 * HOUR_S)


def test_the_newest_runs_are_kept() -> None:
    runs = [run(hour, succeeded=hour % 2 == 0, failed=hour % 2 == 1) for hour in range(1, 9)]
    found = step(SPEC, runs, since_s=NOON_S, now_s=NOON_S + 8 * HOUR_S)
    assert sorted(one.uid for one in found.remove) == ["1", "2", "3", "5"]
    none = step({**SPEC, "successfulJobsHistoryLimit": 0, "failedJobsHistoryLimit": 9}, runs, since_s=NOON_S, now_s=NOON_S)
    assert sorted(one.uid for one in none.remove) == ["2", "4", "6", "8"]


def workload(hour: int, *true: str, **said: Any) -> Obj:
    conditions = [{"type": kind, "status": str(kind in true)} for kind in ("Complete", "Failed")]
    metadata = {"name": run(hour).name, "namespace": "shop", "uid": str(hour)}
    return {"metadata": metadata, "spec": {}, "status": {"conditions": conditions, **said}}


@pytest.mark.parametrize(
    ("obj", "expected"),
    [
        (workload(1, active=1), run(1)),
        (workload(1, "Complete"), run(1, succeeded=True)),
        (workload(1, "Failed", active=1), run(1)),
        (workload(1, "Failed", active=0), run(1, failed=True)),
    ],
)
def test_how_a_run_is_seen(obj: Obj, expected: Run) -> None:
    assert run_of(obj) == expected


def test_what_is_said() -> None:
    ended = {"at": "2026-01-01T13:05:00Z"}
    said = status({"status": {"lastScheduleTime": "2026-01-01T10:00:00Z"}}, [workload(1, "Complete", ended=ended), workload(2)])
    assert (said["lastScheduleTime"], said["lastSuccessfulTime"]) == ("2026-01-01T14:00:00Z", "2026-01-01T13:05:00Z")
    assert [one["name"] for one in said["active"]] == [run(2).name]
    assert status({"status": {"lastScheduleTime": "x"}}, []) == {"lastScheduleTime": "x", "active": []}
