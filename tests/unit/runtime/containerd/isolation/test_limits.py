"""The files of cgroup v1 and v2 that say how much CPU a container may have."""

from pathlib import Path

import pytest

from veil.runtime.containerd.isolation import limits


@pytest.fixture
def hierarchies(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Two of them; the container's cgroup is in the second."""
    for name in ("memory", "cpu"):
        (tmp_path / name).mkdir()
    (tmp_path / "cpu" / "veil" / "one").mkdir(parents=True)
    monkeypatch.setattr(limits, "roots", lambda: [tmp_path / "memory", tmp_path / "cpu"])
    return tmp_path / "cpu" / "veil" / "one"


def test_version_2(hierarchies: Path) -> None:
    (hierarchies / "cpu.weight").write_text("100")
    (hierarchies / "cpu.max").write_text("max 100000")
    assert limits.limit_cpu("/veil/one", 0)
    assert ((hierarchies / "cpu.weight").read_text(), (hierarchies / "cpu.max").read_text()) == ("1", "max 100000")
    assert limits.limit_cpu("/veil/one", 2500)
    assert ((hierarchies / "cpu.weight").read_text(), (hierarchies / "cpu.max").read_text()) == ("98", "250000 100000")


def test_version_1(hierarchies: Path) -> None:
    (hierarchies / "cpu.cfs_quota_us").write_text("-1")
    (hierarchies / "cpu.cfs_period_us").write_text("50000")
    (hierarchies / "cpu.shares").write_text("1024")

    def files() -> list[str]:
        return [(hierarchies / name).read_text() for name in ("cpu.shares", "cpu.cfs_quota_us", "cpu.cfs_period_us")]

    assert limits.limit_cpu("/veil/one", 0)
    assert files() == ["10", "-1", "50000"]
    assert limits.limit_cpu("/veil/one", 1)
    assert files() == ["2", "1000", "100000"]


def test_what_cannot_be_done_from_here_is_said(hierarchies: Path) -> None:
    assert not limits.limit_cpu("/veil/one", 250)
    assert not limits.limit_cpu("/veil/other", 250)
    (hierarchies / "cpu.weight").mkdir()
    assert not limits.limit_cpu("/veil/one", 250)
