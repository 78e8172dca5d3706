"""Parts with real processes that fail, race and die."""

import asyncio
import re
import socket
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from tests.suite.isolation import own_network_prefix
from tests.suite.lanes import LANES, LAST_LINES, Lanes
from tests.suite.part import Part
from tests.suite.progress import Progress
from tests.suite.runs import PartRun
from tests.suite.verdict import judge

pytestmark = pytest.mark.timeout(600)
"""Each part is a pytest of its own, which a busy machine starts slowly."""

RACE = """
from dataclasses import replace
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
SKIPS = """
import pytest

def test_that_passes(): pass
def test_that_finds_out(): pytest.skip("no root")
@pytest.mark.skipif(True, reason="no root")
def test_that_knows(): pass
"""
INSTALLS = """
import subprocess, sys

def test_that_installs():
    command = [sys.executable, "-m", "pip", "download", "-vv", "--retries=0", "--index-url=file:///nowhere", "anything"]
    assert "Ignoring indexes" in subprocess.run(command, capture_output=True, text=True).stdout
"""
WAITS = """
import time, pathlib

def test_that_waits():
    pathlib.Path(__file__).with_suffix(".waits").touch()
    time.sleep(100)
"""


def part_of(folder: Path, name: str, text: str, *workers: str) -> Part:
    path = folder / f"test_{name}.py"
    path.write_text(text)
    return Part(name=name, tests=(str(path),), workers=workers)


def lanes_of(folder: Path, *parts: Part, tools_required: bool = False) -> Lanes:
    return Lanes(parts, folder, Progress(), tools_required=tools_required)


def told(runs: list[PartRun]) -> list[set[tuple[str, str, str]]]:
    """What failed, and what passed at the second try, without the tests' folder."""
    verdict = judge(runs)
    return [
        {(one.part, one.what.rpartition("::")[2], one.reason.rpartition("::")[2]) for one in found}
        for found in (verdict.failed, verdict.repeated)
    ]


async def test_each_part_runs_whatever_becomes_of_the_others(tmp_path: Path, capfd) -> None:
    parts = [part_of(tmp_path, "dies", DIES), part_of(tmp_path, "new", NO_SET_UP), part_of(tmp_path, "race", RACE, "-n", "2")]
    runs = await lanes_of(tmp_path, *parts).run()
    failed, repeated = told(runs)
    assert failed == {("dies", "ended by SIGKILL", "test_that_dies"), ("new", "test_on_a_cluster", "OSError: no cluster")}
    assert repeated == {("race", "test_that_loses_a_race_once", "AssertionError: too late assert not True")}
    assert not judge([run for run in runs if run.part.name == "race"]).good, "a pass at the second try stays red"
    second = next(run for run in runs if run.part.name == "dies").attempts[1].notes
    assert [name.rpartition("::")[2] for name in second.tests] == ["test_that_dies"]
    assert "AssertionError: too late" in capfd.readouterr().out, "the output of a first failure can be read"


@pytest.mark.parametrize("workers", [(), ("-n", "2")])
async def test_every_kind_of_skip_is_counted_with_its_reason(tmp_path: Path, workers: tuple[str, ...], capfd) -> None:
    (tmp_path / "test_module.py").write_text('import pytest\npytest.importorskip("nothing_here", reason="no browser")\n')
    part = replace(part_of(tmp_path, "skips", SKIPS, *workers), tests=(str(tmp_path),))
    (run,) = await lanes_of(tmp_path, part).run()
    assert judge([run]).text().endswith("Skipped:\n      2  no root\n      1  no browser\n1 passed, 0 failed, 3 skipped")
    assert run.attempts[0].notes.selected == 3
    assert len(capfd.readouterr().out.splitlines()) == 1, "a part that passes gets one line"


async def test_when_it_is_ended_no_further_part_begins(tmp_path: Path) -> None:
    waiting = [part_of(tmp_path, f"waits{lane}", WAITS) for lane in range(LANES)]
    lanes = lanes_of(tmp_path, *waiting, part_of(tmp_path, "race", RACE))
    running = asyncio.create_task(lanes.run())
    while len(list(tmp_path.glob("*.waits"))) < LANES:
        await asyncio.sleep(0.02)
    lanes.stop()
    failed, _ = told(await running)
    interrupted = {(part.name, "ended with 2", "interrupted") for part in waiting}
    assert failed == {*interrupted, ("race", "did not run", "the whole run was ended before")}


def shell(folder: Path, name: str, text: str, *tools: Part) -> Part:
    return Part(name=name, program=("sh", "-c", f"cd {folder} && {text}"), tools=tools)


class Company(Progress):
    """Records what runs at the moment when each part begins."""

    def __init__(self) -> None:
        super().__init__()
        self.moments: list[set[str]] = []

    def begins(self, name: str, notes: Path) -> None:
        super().begins(name, notes)
        self.moments.append(set(self._running))


async def test_all_tools_are_installed_before_any_part_begins(tmp_path: Path) -> None:
    tools = [shell(tmp_path, name, "true") for name in ("get", "build")]
    parts, company = [shell(tmp_path, "modest", "true"), shell(tmp_path, "needy", "true", *tools)], Company()
    await Lanes(parts, tmp_path, company, tools_required=True).run()
    assert company.moments == [{"get"}, {"build"}, {"modest"}, {"modest", "needy"}]


async def test_a_part_with_a_cluster_runs_alone(tmp_path: Path) -> None:
    clusters, company = ("e2e", "upgrade"), Company()
    parts = [replace(shell(tmp_path, name, "true"), has_cluster=name in clusters) for name in ("unit", *clusters, "lint")]
    await Lanes(parts, tmp_path, company, tools_required=True).run()
    assert company.moments == [{"unit"}, {"unit", "lint"}, {"e2e"}, {"upgrade"}]


async def test_a_test_cannot_install_from_a_registry(tmp_path: Path) -> None:
    assert judge(await lanes_of(tmp_path, part_of(tmp_path, "installs", INSTALLS)).run()).good


@pytest.mark.skipif(not own_network_prefix(), reason="only root makes a network namespace")
@pytest.mark.parametrize("own_network", [False, True])
async def test_a_port_of_the_machine_is_free_in_a_parts_own_network(tmp_path: Path, own_network: bool) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        script = "import socket; server = socket.create_server({0}); socket.create_connection({0})".format(taken.getsockname())
        part = Part(name="listens", program=(sys.executable, "-c", script), own_network=own_network)
        assert judge(await lanes_of(tmp_path, part).run()).good == own_network


async def test_a_part_is_charged_its_own_processor_time(tmp_path: Path, capfd) -> None:
    busy = Part(name="busy", program=(sys.executable, "-c", "import time\nwhile time.process_time() < 1: pass\nexit(1)"))
    await lanes_of(tmp_path, replace(shell(tmp_path, "idle", "false"), tools=(busy,))).run()
    assert re.findall(r"(\w+) FAILED after \d+ s \((\d+) s of CPU\)", capfd.readouterr().out) == [("busy", "1"), ("idle", "0")]


@pytest.fixture
def no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.suite.lanes.INSTALL_PAUSES_S", (0.0, 0.0))


@pytest.mark.usefixtures("no_pauses")
async def test_a_required_tool_gets_further_tries(tmp_path: Path) -> None:
    tool = shell(tmp_path, "get-cosign", "echo >>tries && test $(wc -l <tries) = 2")
    verdict = judge(await lanes_of(tmp_path, shell(tmp_path, "signatures", "true", tool), tools_required=True).run())
    assert (verdict.good, (tmp_path / "tries").read_text()) == (True, "\n\n")


@pytest.mark.usefixtures("no_pauses")
async def test_the_verdict_has_the_last_lines_of_a_tool_and_of_a_program_that_failed(tmp_path: Path) -> None:
    needy = shell(tmp_path, "geth", "true", shell(tmp_path, "build-geth", "seq 100; false"))
    runs = await lanes_of(tmp_path, needy, shell(tmp_path, "lint", "echo line too long; false"), tools_required=True).run()
    text, last = judge(runs).text(), "".join(f"      {number}\n" for number in range(101 - LAST_LINES, 101))
    assert f"  geth: did not run\n      build-geth failed:\n{last}" in text
    assert "  lint: ended with 1\n      line too long\n" in text


@pytest.mark.usefixtures("no_pauses")
@pytest.mark.parametrize("required", [False, True])
async def test_a_tool_that_cannot_be_installed_fails_the_run_where_it_is_required(tmp_path: Path, required: bool, capfd) -> None:
    part = shell(tmp_path, "signatures", "touch ran", shell(tmp_path, "get-cosign", "echo no micromamba | tee -a tries; false"))
    failed, _ = told(await lanes_of(tmp_path, part, tools_required=required).run())
    assert failed == ({("signatures", "did not run", "get-cosign failed:\nno micromamba")} if required else set())
    assert len((tmp_path / "tries").read_text().splitlines()) == (3 if required else 1)
    assert (tmp_path / "ran").exists() != required
    assert "no micromamba" in capfd.readouterr().out
