"""The files of cgroup v1 and v2 that say how much CPU a container may have."""

from pathlib import Path

import pytest

from veil.host.runtime.containerd.isolation import limits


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


@pytest.mark.parametrize(("file", "small", "ordinary"), [("cpu.weight", "25", "100"), ("cpu.shares", "256", "1024")])
def test_containers_weigh_as_a_program_until_the_last_start_ends(hierarchies: Path, file: str, small: str, ordinary: str) -> None:
    path, weight = hierarchies.parent / file, limits.SharedWeight("/veil")
    path.touch()
    assert weight.set(50)
    with weight.starting():
        with pytest.raises(TimeoutError), weight.starting():
            raise TimeoutError
        weight.set(25)
        assert path.read_text() == ordinary
    assert path.read_text() == small


def test_a_weight_that_the_node_has_not_set_is_left_alone(hierarchies: Path) -> None:
    path = hierarchies.parent / "cpu.weight"
    path.write_text("7")
    with limits.SharedWeight("/veil").starting():
        assert path.read_text() == "7"
    assert path.read_text() == "7"


def test_a_weight_that_cannot_be_set_is_reported_and_stops_no_start(hierarchies: Path) -> None:
    (hierarchies.parent / "cpu.weight").mkdir()
    weight = limits.SharedWeight("/veil")
    assert not weight.set(25)
    with weight.starting():
        assert not weight.set(50)
