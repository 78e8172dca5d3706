"""`veil join` in the chart's pod accepts only a small invitation, and lets the node start only after the confirmation."""

import io
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import asdict, replace

from tests.unit.node.founding.lines import LINE
from veil.base.settings.loading import ENV_FILE, load_settings
from veil.cli.founding import pod
from veil.cli.main import run
from veil.cluster.chain.organisations.requests import JoinKind
from veil.host.lending.shares import WHOLE_QUOTA
from veil.host.lending.stored import read_terms
from veil.node.founding.invitation import SmallLine
from veil.node.founding.reception import SmallJoinProgress

SMALL = SmallLine(**asdict(replace(LINE, kind=JoinKind.SMALL)), seats=(b"s" * 32,))
ADMITTED = SmallJoinProgress(
    is_admitted=True, approvals=1, needed=1, organisations=("clinic",), inviter="clinic", peer=b"s" * 32, genesis=b""
)


@pytest.fixture
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Returns the node's directory in a pod whose inviter admits it at once. No node starts."""
    (tmp_path / "invitation").mkdir()
    (tmp_path / "node").mkdir()
    monkeypatch.setattr(pod, "INVITATION", tmp_path / "invitation" / "line")
    monkeypatch.setenv("VEIL_DIR", str(tmp_path / "node"))
    monkeypatch.setenv("VEIL_RUNTIME", "kubernetes")
    monkeypatch.setattr("veil.node.founding.reception.ask_inviter", AsyncMock(return_value=ADMITTED))
    monkeypatch.setattr(pod.NewPod, "_try_ways", AsyncMock())
    monkeypatch.setattr(pod.NewPod, "start_node", AsyncMock())
    monkeypatch.setattr("veil.cli.founding.report.cluster_report", AsyncMock(return_value={"organisations": []}))
    monkeypatch.setattr("veil.cli.founding.report.print_report", lambda directory, output: None)
    return tmp_path / "node"


def join_on_a_terminal(monkeypatch: pytest.MonkeyPatch, typed: str) -> int:
    monkeypatch.setattr("sys.stdin", io.StringIO(typed))
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    return run(["join"])


@pytest.mark.parametrize(
    ("secret", "options", "said"),
    [
        (LINE.text, "", "`veil invite lab --revoke` and `veil invite lab --small`"),
        (replace(LINE, kind=JoinKind.NODE).text, "", "`veil invite lab --small --node`"),
        (SMALL.text, LINE.text, "made without --small"),
        (SMALL.text[:-9], "", "incomplete or changed"),
        (replace(SMALL, expiry_s=1).text, "", "expired at 1970"),
        (None, "", "under the key `line`"),
        (SMALL.text, "", "no terminal on which to confirm"),
        (SMALL.text, "--address 192.0.2.1", "--address does not apply"),
        (SMALL.text, "--lend 10%", "--lend does not apply"),
    ],
    ids=["full", "full node", "typed", "cut", "expired", "no Secret", "no terminal", "address", "lend"],
)
def test_a_refusal_leaves_nothing_on_the_claim(
    directory: Path, capsys: pytest.CaptureFixture[str], secret: str | None, options: str, said: str
) -> None:
    if secret is not None:
        pod.INVITATION.write_text(secret)
    assert run(["join", *options.split()]) == 1
    assert said in " ".join(capsys.readouterr().err.split())
    assert not any(directory.iterdir())


def test_a_node_that_joined_without_an_invitation_keeps_its_terms(directory: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["node", "init"]) == 0
    assert run(["join", SMALL.text, "--yes"]) == 1
    assert "joined without an invitation" in capsys.readouterr().err
    assert read_terms(directory).share is None


def test_init_does_not_start_a_node_in_a_pod_that_waits(
    directory: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("veil.cli.nodes.init.POD_INVITATION", pod.INVITATION)
    assert (run(["node", "init"]), "veil join" in capsys.readouterr().err) == (1, True)
    assert not any(directory.iterdir())


def test_the_file_that_starts_the_node_comes_with_the_confirmation(
    directory: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    pod.INVITATION.write_text(f"veil join {SMALL.text}\n")
    assert join_on_a_terminal(monkeypatch, "n\n") == 1
    assert not (directory / ENV_FILE).exists()
    pod.INVITATION.unlink()
    assert join_on_a_terminal(monkeypatch, "y\n") == 0
    first, second = (line for line in capsys.readouterr().err.splitlines() if line.startswith("words: "))
    assert first == second
    settings = load_settings(directory, {})
    assert (settings.contract, settings.preset, settings.announce) == (SMALL.registry, "wan", ())
    assert read_terms(directory).share == WHOLE_QUOTA


def test_the_charts_settings_stay_the_charts(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("VEIL_NODE_LABELS", "zone=north")
    assert run(["join", SMALL.text, "--yes"]) == 0
    assert load_settings(directory, {}).labels == ()
    monkeypatch.setenv("VEIL_NODE_LABELS", "zone=south")
    assert run(["join"]) == 0
