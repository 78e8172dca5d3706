"""`veil namespace rights` sends transactions itself, so it cannot work while the chain stands."""

from contextlib import nullcontext
from pathlib import Path

import pytest

from tests.doubles.chain.ledger import Ledger
from tests.doubles.chain.registry import FakeChain
from veil.base.types import Address, Generation
from veil.cli.registry import rights
from veil.errors import ChainStands
from veil.model.wire.objects import KINDS, object_id

OWNER, LAB = (Address("0x" + digit * 40) for digit in "12")


@pytest.mark.parametrize("is_granted", [True, False])
async def test_only_a_refused_revocation_names_what_works_without_a_block(
    monkeypatch: pytest.MonkeyPatch, is_granted: bool
) -> None:
    chain = FakeChain(Ledger(OWNER), OWNER)
    await chain.apply_object(KINDS["Namespace"], object_id("project", ""), Generation(0), b"")
    chain.ledger.stand("city")
    monkeypatch.setattr(rights, "registry", lambda *_: nullcontext(chain))
    with pytest.raises(ChainStands) as raised:
        await rights._change("project", (LAB,), ("view",), is_granted, None, Path())
    assert ("spec.viewers" in raised.value.hint) is not is_granted
