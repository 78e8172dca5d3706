"""What an operator is told after a cheat must not hand that cheat a new chance, or call keys unmade that exist."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.ceremony.joint.world import DealersTable, assert_convicted, assert_names, notice_in
from veil.model.wire.codec import encode
from veil.model.wire.peers.joint_ceremony import StepKind
from veil.secrecy.ceremony.joint.failures import DealerLeft, DealersMissing
from veil.secrecy.ceremony.joint.lifecycle import give_up

pytestmark = pytest.mark.looptime


@pytest.mark.parametrize("gives_up", [False, True])
async def test_a_cheat_that_drives_an_honest_dealer_out_after_the_pick_is_left_out_too(tmp_path: Path, gives_up: bool) -> None:
    """Cleo knows the pick, and shows bert that she has left. Once he is gone, she goes on with anna, who then misses only him."""
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.rewrite(lambda header: None if header.step.kind in ("coin", "open") else header)
    without_coin = cleo.serves

    def left_to_bert(reader: int, name: str, content: bytes) -> bytes | None:
        shown = without_coin(reader, name, content)
        if reader == bert.number and name.startswith("notice") and any(step.kind == "coin" for _, step in bert.signed):
            return encode(cleo.sign(replace(notice_in(shown), state="left")))
        return shown

    cleo.serves = left_to_bert
    assert_names((await table.run())[1], DealerLeft, cleo, saying="go on without cleo")
    if gives_up:
        await give_up(bert.site)
    cleo.behave()
    at_anna, _ = await table.run(anna, cleo)
    assert_names(at_anna, DealerLeft if gives_up else DealersMissing, bert, saying="go on without bert")
    assert "Leave out cleo too" in at_anna.hint
    assert anna.files.stops_of(cleo.peer, besides=None)


async def test_a_dealer_is_never_advised_to_leave_itself_out(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    bert = table.dealers[1]
    bert.stops_at = lambda step: step.kind == "coin"
    bert.serves = lambda reader, name, content: (
        encode(bert.sign(replace(notice_in(content), waits_for=(0, 1)))) if name.startswith("notice") else content
    )
    at_anna, _ = await table.run()
    assert_names(at_anna, DealersMissing, bert, saying="go on without bert")
    assert "Leave out" not in at_anna.hint


@pytest.mark.parametrize("kind", ["answer", "sign", "done"])
async def test_a_dealer_that_has_signed_hears_that_the_epoch_may_be_in_use(tmp_path: Path, kind: StepKind) -> None:
    """Bert has anna's signature, and needs no more. Her seed of these keys is still on her disk."""
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    bert.stops_at = lambda step: step.kind == kind
    at_anna, _ = await table.run()
    assert anna.files.seeds() is not None
    assert ("may publish" in at_anna.hint) == (kind != "answer")


async def test_a_cheat_that_is_caught_with_all_signatures_has_an_epoch(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    bert.rewrite(lambda header: replace(header, says=(bytes(64),)) if header.step.kind == "sign" else header)
    at_anna, _ = await table.run()
    assert bert.files.epoch.exists()
    await assert_convicted(at_anna, anna, bert, "publish no epoch")
    assert "No key was made" not in at_anna.message
