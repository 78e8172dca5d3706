"""`veil key ceremony` warns of a committee that needs all its members."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.unit.ceremony.joint_epochs import drafted, in_order
from veil.ceremony.dealing import Dealt
from veil.cli.main import run


@pytest.mark.parametrize("members", [2, 3])
def test_two_of_two_is_warned_of(members: int, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    dealers = in_order()[:members]
    draft = drafted([one.peer_id for one in dealers], dealers)
    dealt = Dealt(draft.epoch, draft.digest, (), 1)
    monkeypatch.setattr("veil.cli.registry.ceremony._ceremony", AsyncMock(return_value=(dealt, Path("out"))))
    assert run(["key", "ceremony", "--committee", "c.yaml", "--threshold", "2", "--dir", "nowhere", "-o", "json"]) == 0
    assert ("no decryption is checked" in capsys.readouterr().err) == (members == 2)
