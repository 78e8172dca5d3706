"""The last founder can use `veil` while its `veil join` waits for the first keys."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.unit.node.founding.lines import CHARTER, LINE
from veil.cli.founding.join import _join
from veil.cli.founding.machine import NewMachine
from veil.client import kubeconfig
from veil.errors import DeadlineExceeded
from veil.node.founding.answers import OperatorAnswers


@pytest.fixture
def default(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Returns the user's default kubeconfig, which does not exist yet."""
    path = tmp_path / ".veil" / "config"
    monkeypatch.setattr(kubeconfig, "DEFAULT_PATH", path)
    return path


async def join_until_keys(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Runs `veil join` for an admitted last founder, whose keys never come."""
    report = {"organisations": [{}] * CHARTER.founders}
    monkeypatch.setattr("veil.cli.founding.report.cluster_report", AsyncMock(return_value=report))
    monkeypatch.setattr("veil.cli.founding.inspection.inspect_founding", AsyncMock())
    machine = NewMachine(
        directory, OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "", LINE, organisation="lab"), no_systemd=True
    )
    machine.prepare = AsyncMock()
    machine.start_chain = AsyncMock()
    machine.start_node = AsyncMock()
    machine.await_conditions = AsyncMock(side_effect=DeadlineExceeded("no keys yet"))
    with pytest.raises(DeadlineExceeded, match="no keys yet"):
        await _join(machine, LINE, is_confirmed=True)


async def test_the_nodes_kubeconfig_is_the_default_before_the_keys(
    tmp_path: Path, default: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await join_until_keys(tmp_path, monkeypatch)
    assert default.readlink() == tmp_path / "kubeconfig"


async def test_a_default_of_another_cluster_stays(tmp_path: Path, default: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    default.parent.mkdir()
    default.write_text("another cluster")
    await join_until_keys(tmp_path, monkeypatch)
    assert default.read_text() == "another cluster"
