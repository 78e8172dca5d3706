"""Control groups are removed by runc while they are looked at."""

import os
from pathlib import Path
from typing import Any

import pytest

from tests.storms.kernel import Kernel
from veil.host.runtime.machine import leftovers

pytestmark = pytest.mark.unit


@pytest.fixture(params=["before it is listed", "before it is read"])
def going(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """A group with one below it that is gone in the middle."""
    gone = tmp_path / "veil" / "gone"
    gone.mkdir(parents=True)
    (tmp_path / "veil" / "cgroup.procs").write_text(f"{os.getpid()}\n")
    monkeypatch.setattr(leftovers, "cgroup_roots", lambda: [tmp_path])
    monkeypatch.setattr("tests.storms.kernel.cgroup_roots", lambda: [tmp_path])
    if request.param == "before it is listed":
        scandir = os.scandir

        def listed(path: Any) -> Any:
            if Path(path) == gone:
                raise FileNotFoundError(path)
            return scandir(path)

        monkeypatch.setattr(os, "scandir", listed)
    return "/veil"


def test_the_members_of_the_others_are_found(going: str) -> None:
    assert [process.pid for process in leftovers.cgroup_members(going)] == [os.getpid()]


def test_a_storm_goes_on(going: str) -> None:
    assert Kernel(going).running() == set()
