"""What the bench reads out of nodes' logs: which step of which round, and which node's counts."""

import logging
from datetime import datetime
from pathlib import Path

import pytest

from bench.rounds import STEPS, Trial, read_steps, take_steps
from tests.unit.secrecy.placement.simulator.cluster import Cluster
from veil.node.log_lines import TEXT

LOGS = """\
2026-01-02 03:04:05,000 INFO    veil.secrecy.placement.coordinator.round: round 11111111 opened
2026-01-02 03:04:05,100 INFO    veil.secrecy.placement.coordinator.round: round 11111111: no eligible node has room for it
2026-01-02 03:04:06,000 INFO    veil.secrecy.placement.coordinator.round: round 2a2a2a2a opened
2026-01-02 03:04:06,100 INFO    veil.secrecy.placement.coordinator.round: round 2a2a2a2a committed
2026-01-02 03:04:06,200 INFO    veil.secrecy.placement.committee.member: round 2a2a2a2a checked
2026-01-02 03:04:06,250 INFO    veil.secrecy.placement.committee.member: round 2a2a2a2a checked
2026-01-02 03:04:07,000 INFO    veil.secrecy.placement.service: round 2a2a2a2a evaluated in 0.70 s
2026-01-02 03:04:07,200 INFO    veil.secrecy.placement.service: round 2a2a2a2a evaluated in 0.90 s
2026-01-02 03:04:07,210 INFO    veil.secrecy.placement.committee.member: round 2a2a2a2a released
2026-01-02 03:04:07,220 INFO    veil.secrecy.placement.coordinator.round: round 2a2a2a2a decided
2026-01-02 03:04:07,300 INFO    veil.secrecy.placement.winner.candidate: round 2a2a2a2a: 1 of 1 accepted
2026-01-02 03:04:07,400 INFO    veil.secrecy.placement.coordinator.steps.binding: round 2a2a2a2a appended
2026-01-02 03:04:07,450 INFO    veil.secrecy.placement.winner.holdings: round 2a2a2a2a bound
2026-01-02 03:04:09,000 INFO    veil.secrecy.placement.coordinator.round: round 33333333 opened
""".splitlines()


def at(text: str) -> float:
    return datetime.strptime(f"2026-01-02 03:04:{text}", "%Y-%m-%d %H:%M:%S.%f").astimezone().timestamp()


def trial() -> Trial:
    return Trial(at("05.500"), {"admitted": at("05.800"), "running": at("08.000")})


def test_the_slowest_node_counts_and_other_rounds_do_not() -> None:
    one = trial()
    assert take_steps(one, list(read_steps(iter(LOGS)))) == []
    assert round(one.round_s, 3) == 1.4
    assert round(one.apply_s, 3) == 2.5
    assert one.evaluation_s == 0.9
    taken = {step: round(seconds, 3) for step, seconds in one.steps_s().items()}
    assert list(taken) == list(STEPS)
    assert (taken["checked"], taken["evaluated"]) == (0.15, 0.95)
    assert round(sum(taken.values()), 3) == 2.5


def test_a_step_that_no_node_logged_is_named() -> None:
    assert take_steps(trial(), [one for one in read_steps(iter(LOGS)) if one[2] != "released"]) == ["released"]


@pytest.mark.long(in_ci=True)
@pytest.mark.looptime
async def test_nodes_log_every_step_that_the_bench_reads(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "veil")
    async with Cluster(tmp_path) as cluster:
        await cluster.all_bound(await cluster.apply("web", 1))
        await cluster.until(lambda: "appended" in caplog.text)
    one = Trial(0.0, {"admitted": 0.0, "running": float("inf")})
    assert take_steps(one, list(read_steps(map(logging.Formatter(TEXT).format, caplog.records)))) == []
