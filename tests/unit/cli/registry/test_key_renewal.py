"""An operator gives and withdraws the standing consent."""

from pathlib import Path

from tests.unit.cli.invocation import Veil
from veil.node.epochs.consent_files import ConsentFiles


async def test_each_consent_is_a_new_one_and_a_withdrawal_can_be_repeated(veil: Veil, tmp_path: Path) -> None:
    files, where, seen = ConsentFiles(tmp_path), ("--dir", str(tmp_path)), []
    assert "is not a node's directory" in (await veil("key", "renewal", "on", *where)).err
    (tmp_path / "peer.key").touch()
    for choice in ("off", "on", "on", "off", "off"):
        assert (await veil("key", "renewal", choice, *where))[0] == 0
        seen.append(files.standing())
    assert [one is not None for one in seen] == [False, True, True, False, False]
    assert seen[1] != seen[2]
