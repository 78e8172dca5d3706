"""What the bench of scale counts, and how it reports a miss."""

import logging
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from bench.scale import steps
from bench.scale.meter import rounds_in
from tests.unit.secrecy.placement.simulator.cluster import Cluster
from tests.unit.secrecy.placement.simulator.doubles import GIB
from veil.base.types import Figures
from veil.node.log_lines import TEXT


@pytest.mark.long(in_ci=True)
@pytest.mark.looptime
async def test_a_decision_counts_once_and_a_failed_round_by_its_reason(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "veil")

    def counted() -> steps.Fields:
        return rounds_in("\n".join(map(logging.Formatter(TEXT).format, caplog.records)))

    async with Cluster(tmp_path) as cluster:
        await cluster.all_bound(await cluster.apply("web", 1))
        assert counted() == {"rounds_opened": 1, "decisions": 1, "evaluations": 3, "rounds_failed": {}, "withheld": {}}
        await cluster.apply("huge", 1, figures=Figures(cpu_milli=8000, memory_bytes=GIB, disk_bytes=GIB, gpu_count=0))
        await cluster.until(lambda: "NoNodeFits" in counted()["rounds_failed"])


def test_a_step_that_passes_its_limit_has_no_figures(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(steps, "Meter", lambda layout: MagicMock(elapsed_s=61.0, read=lambda: {"decisions": 7}))
    cluster = MagicMock(nodes=[], workloads=list, instances=list)
    trial = steps.Trial(name="burst", cluster=cluster, size=30, limit_s=60.0, rest_s=0.0)
    assert steps.take(trial, after="") == {"burst_30_s": None, "burst_30_decisions": None}
    assert trial.details == {"decisions": 7, "missed": "0 of 30 replicas are ready after 60 s"}
