"""Parts with real processes that fail, race and die."""

import asyncio
import os
from pathlib import Path

import pytest

from tests.suite.lanes import Lanes, PartRun
from tests.suite.parts import Part
from tests.suite.verdict import judge

pytestmark = pytest.mark.timeout(600)
"""Each part is a pytest of its own, which a busy machine starts slowly."""

RACE = """
from pathlib import Path

def test_that_loses_a_race_once():
    ran = Path(__file__).with_suffix(".ran")
    first = not ran.exists()
    ran.touch()
    assert not first, "too late"

def test_that_passes():
    here = Path(__file__).with_suffix(".passed")
    assert not here.exists(), "what has passed is not run again"
    here.touch()
"""
DIES = """
import os, signal

def test_before(): pass
def test_that_dies(): os.kill(os.getpid(), signal.SIGKILL)
def test_after(): pass
"""
NO_SET_UP = """
import pytest

@pytest.fixture
def cluster(): raise OSError("no cluster")
def test_on_a_cluster(cluster): pass
"""
WAITS = """
import time, pathlib

def test_that_waits():
    pathlib.Path(__file__).with_suffix(".waits").touch()
    time.sleep(100)
"""


def part_of(folder: Path, name: str, text: str, *options: str) -> Part:
    path = folder / f"test_{name}.py"
    path.write_text(text)
    return Part(name=name, tests=(str(path),), options=options)


def told(runs: list[PartRun]) -> list[set[tuple[str, str, str]]]:
    """What failed, and what passed at the second try, without the tests' folder."""
    verdict = judge(runs)
    return [
        {(one.part, one.what.rpartition("::")[2], one.reason.rpartition("::")[2]) for one in found}
        for found in (verdict.failed, verdict.repeated)
    ]


async def test_each_part_runs_whatever_becomes_of_the_others(tmp_path: Path, capfd) -> None:
    parts = [part_of(tmp_path, "dies", DIES), part_of(tmp_path, "new", NO_SET_UP), part_of(tmp_path, "race", RACE, "-n", "2")]
    runs = await Lanes(parts, tmp_path, beside=True).run()
    failed, repeated = told(runs)
    assert failed == {("dies", "ended by SIGKILL", "test_that_dies"), ("new", "test_on_a_cluster", "OSError: no cluster")}
    assert repeated == {("race", "test_that_loses_a_race_once", "AssertionError: too late assert not True")}
    second = next(run for run in runs if run.part.name == "dies").attempts[1].notes
    assert [name.rpartition("::")[2] for name in second.tests] == ["test_that_dies"]
    assert "AssertionError: too late" in capfd.readouterr().out, "the output of a first failure can be read"


async def test_when_it_is_ended_no_further_part_begins(tmp_path: Path) -> None:
    lanes = Lanes([part_of(tmp_path, "waits", WAITS), part_of(tmp_path, "race", RACE)], tmp_path, beside=False)
    running = asyncio.create_task(lanes.run())
    while not (tmp_path / "test_waits.waits").exists():
        await asyncio.sleep(0.02)
    lanes.stop()
    failed, _ = told(await running)
    assert failed == {("waits", "ended with 2", "interrupted"), ("race", "did not run", "the whole run was ended before")}


async def test_a_build_holds_up_no_lane_and_what_needs_it_comes_last(tmp_path: Path) -> None:
    def shell(name: str, text: str) -> Part:
        return Part(name=name, program=("sh", "-c", f"cd {tmp_path} && {text}"), again=False)

    os.mkfifo(tmp_path / "pipe")
    parts = [shell("first", "true"), shell("second", "echo >pipe")]
    build, last = shell("build", "cat pipe && touch built"), shell("last", "test -e built")
    runs = await Lanes(parts, tmp_path, beside=False, meanwhile=[build], then=[last]).run()
    assert [run.attempts[0].code for run in runs] == [0] * 4
    assert runs[-1].part is last
