"""Everything under a cluster breaks, and it keeps its promises: briefly in `make test-all`, for an hour in `make soak-storms`."""

import asyncio
import os
import shutil
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from tests.seeds import SEED
from tests.storms.cluster import Cluster, machines
from tests.storms.figures import LONG, SHORT, Figures
from tests.storms.storm import Storms
from veil.host.runtime.daemon import why_unavailable

MINUTES = float(os.environ.get("STORM_MINUTES", "0"))
FIGURES = replace(LONG, lasts_s=60 * MINUTES) if MINUTES else SHORT

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.skipif(why_unavailable() is not None, reason=f"needs machines of its own: {why_unavailable()}"),
]


@pytest.mark.timeout(FIGURES.deadline_s)
def test_what_is_wanted_runs_once_whatever_breaks() -> None:
    findings = weather_storms(FIGURES, SEED)
    assert not findings, f"SEED={SEED}:\n" + "\n".join(findings)


def weather_storms(figures: Figures, seed: int) -> list[str]:
    """Its findings. When there are any, diary and logs stay."""
    print(f"\nSEED={seed}", flush=True)
    with machines(figures.machines) as cluster:
        findings = ["the storms were broken off"]
        try:
            findings = asyncio.run(Storms(cluster, figures, seed).run())
        finally:
            if findings:
                print(f"diary and logs: {_keep_logs(cluster, seed)}", flush=True)
        return findings


def _keep_logs(cluster: Cluster, seed: int) -> Path:
    """Not among temporary files: those go with the run."""
    kept = Path(tempfile.mkdtemp(prefix=f"storm-{seed}-", dir="/var/tmp"))
    for file in (cluster.directory / "diary", *cluster.directory.glob("*/*.log"), *cluster.directory.glob("*/node/*.log")):
        if file.exists():
            shutil.copy(file, kept / "-".join(file.relative_to(cluster.directory).parts))
    return kept
