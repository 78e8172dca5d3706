"""Which processes are taken for a run's, and which never are."""

import os
import subprocess
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

import pytest

from tests.guardian.removal import processes_of
from tests.guardian.runs import Run
from veil.host.runtime.machine.detached import ProcessId, identify

pytestmark = pytest.mark.runtime

Start = Callable[..., ProcessId]


@pytest.fixture
def run(tmp_path: Path) -> Run:
    """As old as this process."""
    own = identify(os.getpid())
    assert own is not None
    (tmp_path / "run").mkdir()
    return Run(own, tmp_path / "run")


@pytest.fixture
def start() -> Iterator[Start]:
    started: list[subprocess.Popen[bytes]] = []

    def begin(*command: str, env: Mapping[str, str], cwd: Path | None = None) -> ProcessId:
        process = subprocess.Popen(
            command, env={"PATH": os.defpath, **env}, cwd=cwd, start_new_session=True, stdout=subprocess.PIPE
        )
        started.append(process)
        assert process.stdout is not None
        process.stdout.readline()
        found = identify(process.pid)
        assert found is not None
        return found

    yield begin
    for process in started:
        os.killpg(process.pid, 9)
        process.communicate()


WAIT = "sleep 100 & echo; wait"


@pytest.mark.parametrize("variable", ["TMPDIR", "HOME"])
def test_whose_files_are_there_and_what_it_starts(run: Run, start: Start, variable: str) -> None:
    leader = start("sh", "-c", f"env -i sh -c '{WAIT}'; :", env={variable: str(run.folder / "below")})
    found = {process.pid for process in processes_of(run, [])}
    assert leader.pid in found
    assert len(found) == 3, "two shells and what they wait for, though only one knows of the folder"


def test_somebody_who_looks_at_its_files_is_not(run: Run, start: Start) -> None:
    start("sh", "-c", WAIT, str(run.folder), cwd=run.folder, env={"PWD": str(run.folder), "KUBECONFIG": str(run.folder / "k")})
    start("sh", "-c", WAIT, env={"TMPDIR": f"{run.folder}-of-another"})
    assert processes_of(run, []) == []


def test_what_is_recorded_is_unless_it_is_older_than_the_run(run: Run, start: Start) -> None:
    detached, init = start("sh", "-c", WAIT, env={}), identify(1)
    assert init is not None
    found = processes_of(run, [detached, init])
    assert detached in found
    assert init not in found
    assert len(found) == 2, "the shell and what it waits for"
