"""The kubeconfig that `veil` finds by itself, while clusters of one user come and go."""

import os
from pathlib import Path

import pytest

from veil.cli.dev_cluster import access
from veil.cli.dev_cluster.layout import ClusterRecord, Layout, ProcessRecord
from veil.cli.dev_cluster.processes import record_of
from veil.cli.dev_cluster.steps import Steps

pytestmark = pytest.mark.unit


@pytest.fixture
def default(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(access, "DEFAULT", tmp_path / "config")
    return tmp_path / "config"


def cluster(directory: Path, *running: ProcessRecord) -> Layout:
    (directory / "node" / "api").mkdir(parents=True)
    (directory / "node" / "api" / "kubeconfig").write_text(directory.name)
    layout = Layout(directory)
    layout.save(ClusterRecord(runtime="process", processes=list(running)))
    access.give_access(layout, directory / "node", Steps())
    return layout


def test_it_is_that_of_the_newest_cluster_until_that_one_ends(tmp_path: Path, default: Path) -> None:
    first, second = cluster(tmp_path / "first"), cluster(tmp_path / "second")
    access.end_access(first)
    assert default.read_text() == "second"
    access.end_access(second)
    assert not default.is_symlink()


def test_the_user_is_told_when_it_changes_and_how_to_go_back(
    tmp_path: Path, default: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    first = cluster(tmp_path / "first")
    assert f"{default} now points to this cluster" in capsys.readouterr().err
    second = cluster(tmp_path / "second")
    assert f"veil dev stop --dir {second.root} && veil dev start --dir {first.root}\n" in capsys.readouterr().err
    access.give_access(first, first.root / "node", Steps())
    assert default.read_text() == "first"
    assert "now points to" in capsys.readouterr().err
    access.give_access(first, first.root / "node", Steps())
    assert not capsys.readouterr().err


def test_it_stays_that_of_a_cluster_that_runs(tmp_path: Path, default: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Or the next `veil delete` would work in the other one."""
    first = cluster(tmp_path / "first", record_of("chain", os.getpid()))
    access.say_how_to_go_on(first, Steps())
    assert "VEIL_KUBECONFIG" not in capsys.readouterr().err
    second = cluster(tmp_path / "second")
    assert default.read_text() == "first"
    access.say_how_to_go_on(second, Steps())
    said = capsys.readouterr().err
    assert f"without a kubeconfig `veil` asks the cluster in {first.root}" in said
    assert f"export VEIL_KUBECONFIG={second.kubeconfig}\n" in said
    access.end_access(second)
    assert default.read_text() == "first"


def test_a_record_that_cannot_be_read_may_be_that_of_a_cluster_that_runs(tmp_path: Path, default: Path) -> None:
    cluster(tmp_path / "first").record.write_text("of a later version")
    cluster(tmp_path / "second")
    assert default.read_text() == "first"


def test_another_cluster_may_take_it_away_in_the_same_moment(
    tmp_path: Path, default: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    layout, unlink = cluster(tmp_path / "only"), Path.unlink

    def twice(path: Path, missing_ok: bool = False) -> None:
        unlink(path)
        unlink(path, missing_ok=missing_ok)

    monkeypatch.setattr(Path, "unlink", twice)
    access.end_access(layout)
    assert not default.is_symlink()
