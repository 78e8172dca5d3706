"""In each step cleo stops, repeats, sends too much or lies. Both honest dealers name her, and nobody else."""

import itertools
from collections.abc import Callable
from pathlib import Path
from typing import get_args

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.ceremony.joint.toy import wrong_in
from tests.unit.secrecy.ceremony.joint.world import DealersTable, SeatedDealer, assert_convicted, assert_names, notice_in
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.joint_ceremony import StepHeader, StepKind
from veil.secrecy.ceremony.joint.failures import DealerLeft, DealersMissing
from veil.secrecy.ceremony.joint.lifecycle import give_up
from veil.secrecy.ceremony.joint.limits import HEADER_MAX_BYTES, NOTICE_MAX_BYTES
from veil.secrecy.ceremony.joint.steps import describe_post

pytestmark = pytest.mark.looptime

KINDS: tuple[StepKind, ...] = get_args(StepKind)
EXPOSED = ("coin", "open", "reopen")
"""In these steps a cheat knows that it is about to be caught."""


def table_for(directory: Path, kind: StepKind) -> DealersTable:
    """Returns dealers that come to a step of ``kind``: the kept run is opened only after a wrong partial."""
    table = DealersTable(directory)
    if kind == "reopen":
        table.dealers[2].mathematics.twist = wrong_in(None, "partial")
    return table


def spoil_notices(cleo: SeatedDealer, kind: StepKind, instead: Callable[[bytes], bytes]) -> None:
    """Serves something else than her notice to a dealer that has come to a step of ``kind``, and never her header of it."""
    cleo.rewrite(lambda header: None if header.step.kind == kind else header)
    without_header = cleo.serves

    def serves(reader: int, name: str, content: bytes) -> bytes | None:
        reached = any(step.kind == kind for _, step in cleo.table.dealers[reader].signed)
        return instead(content) if reached and name.startswith("notice") else without_header(reader, name, content)

    cleo.serves = serves


def stop(cleo: SeatedDealer, kind: StepKind) -> str:
    cleo.stops_at = lambda step: step.kind == kind
    return ""


def repeat_the_last_header(cleo: SeatedDealer, kind: StepKind) -> str:
    older: list[StepHeader] = []

    def change(header: StepHeader) -> StepHeader | None:
        if header.step.kind != kind:
            older.append(header)
            return header
        return older[-1] if older else None

    cleo.rewrite(change)
    return ""


def repeat_another_ceremonys_header(cleo: SeatedDealer, kind: StepKind) -> str:
    cleo.rewrite(lambda header: replace(header, ceremony=bytes(32)) if header.step.kind == kind else header)
    return "does not belong to this ceremony"


def repeat_another_ceremonys_notice(cleo: SeatedDealer, kind: StepKind) -> str:
    spoil_notices(cleo, kind, lambda content: encode(cleo.sign(replace(notice_in(content), ceremony=bytes(32)))))
    return "has not signed for this ceremony"


def follow_another_transcript(cleo: SeatedDealer, kind: StepKind) -> str:
    cleo.rewrite(lambda header: replace(header, follows=bytes(32)) if header.step.kind == kind else header)
    return "does not belong to this ceremony"


def send_too_large_a_notice(cleo: SeatedDealer, kind: StepKind) -> str:
    spoil_notices(cleo, kind, lambda content: content + bytes(NOTICE_MAX_BYTES))
    return "more bytes than the step allows"


def send_too_large_a_header(cleo: SeatedDealer, kind: StepKind) -> str:
    cleo.rewrite(lambda header: replace(header, says=(bytes(HEADER_MAX_BYTES),)) if header.step.kind == kind else header)
    return "does not belong to this ceremony"


@pytest.mark.parametrize(
    ("kind", "fault"),
    [
        *itertools.product(KINDS, [stop, repeat_the_last_header, repeat_another_ceremonys_header, send_too_large_a_notice]),
        *itertools.product(
            ["coin", "part"], [repeat_another_ceremonys_notice, follow_another_transcript, send_too_large_a_header]
        ),
    ],
)
@pytest.mark.simulation
async def test_a_dealer_without_a_usable_header_is_named_and_nothing_is_lost(
    tmp_path: Path, kind: StepKind, fault: Callable[[SeatedDealer, StepKind], str]
) -> None:
    table = table_for(tmp_path, kind)
    anna, bert, cleo = table.dealers
    words, cleo.confesses = fault(cleo, kind), False
    outcomes = await table.run()
    seeds = anna.files.seeds()
    for dealer, outcome in zip((anna, bert), outcomes, strict=False):
        assert_names(outcome, DealersMissing, cleo, saying=words)
        last = decode(dealer.files.steps()[-1].headers[0].body, StepHeader).step
        assert last.kind == kind
        assert f"its {describe_post(last)}" in outcome.message
        assert ("go on without cleo" in outcome.hint and "chance of 1 in 2" in outcome.hint) == (kind in EXPOSED)
    assert seeds is not None

    cleo.behave()
    if kind == "reopen":
        await assert_convicted((await table.run())[0], anna, cleo, "partial")
    else:
        await table.finish()
        assert len({ceremony for ceremony, _ in anna.signed}) == 1, "the same attempt went on"


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("kind", KINDS)
async def test_a_dealer_that_gives_up_is_named_at_once(tmp_path: Path, kind: StepKind) -> None:
    table = table_for(tmp_path, kind)
    anna, bert, cleo = table.dealers
    cleo.rewrite(lambda header: None if header.step.kind == kind else header)
    stop(cleo, kind)
    await table.run()
    cleo.behave()
    (cleo.site.directory / "attempt" / f"step-{len(cleo.files.steps()) - 1}").unlink()  # she never meant to post that header
    await give_up(cleo.site)
    anna.patience_s = bert.patience_s = 1e9
    for outcome in await table.run(anna, bert):
        assert_names(outcome, DealerLeft, cleo)
        assert ("go on without cleo" in outcome.hint) == (kind in EXPOSED)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("kind", ["play", "again", "part"])
@pytest.mark.parametrize(
    ("instead", "words"),
    [
        (lambda payload: None, ""),
        (lambda payload: payload + b"!", "more bytes than the step allows"),
        (lambda payload: payload[1:], "another size"),
        (sha256, "another digest"),
    ],
    ids=["none", "too much", "too little", "another"],
)
async def test_a_dealer_without_the_payload_that_it_signed_is_named(
    tmp_path: Path, kind: StepKind, instead: Callable[[bytes], bytes | None], words: str
) -> None:
    table = DealersTable(tmp_path)
    cleo = table.dealers[2]
    cleo.serves = lambda reader, name, content: instead(content) if f".{kind}-" in name else content
    for outcome in (await table.run())[:2]:
        assert_names(outcome, DealersMissing, cleo, saying=words)
    cleo.behave()
    await table.finish()


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("readers", [(0, 1), (0,)], ids=["to both", "to anna alone"])
@pytest.mark.simulation
async def test_a_malformed_header_convicts(tmp_path: Path, kind: StepKind, readers: tuple[int, ...]) -> None:
    table = table_for(tmp_path, kind)
    anna, bert, cleo = table.dealers
    cleo.rewrite(lambda header: replace(header, says=(*header.says, b"more")) if header.step.kind == kind else header)
    lying = cleo.serves
    cleo.rewrite(lambda header: None if header.step.kind == kind else header)
    silent = cleo.serves
    cleo.serves = lambda reader, name, content: (lying if reader in readers else silent)(reader, name, content)
    for dealer, outcome in zip((anna, bert), await table.run(), strict=False):
        await assert_convicted(outcome, dealer, cleo, "malformed")


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind not in ("reopen", "done")])
async def test_two_headers_for_one_step_convict(tmp_path: Path, kind: StepKind) -> None:
    """The second is as well-formed as the step allows. Nothing follows the last steps, where a second header changes nothing."""
    table = table_for(tmp_path, kind)
    anna, bert, cleo = table.dealers

    def second(header: StepHeader) -> StepHeader:
        if header.step.kind != kind:
            return header
        if kind in ("play", "digest", "head", "answer", "sign"):
            return replace(header, says=(*header.says[:-1], bytes(len(header.says[-1]))))
        return replace(header, follows=bytes(32))

    cleo.rewrite(second, readers=[1])
    for dealer, outcome in zip((anna, bert), await table.run(), strict=False):
        await assert_convicted(outcome, dealer, cleo)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind != "reopen"])
async def test_a_header_that_one_honest_dealer_has_reaches_the_other(tmp_path: Path, kind: StepKind) -> None:
    """Otherwise a cheat could have anna wait for bert after the pick, and be advised to go on without him."""
    table = DealersTable(tmp_path)
    table.dealers[2].rewrite(lambda header: None if header.step.kind == kind else header, readers=[1])
    assert isinstance(await table.finish(), KeyEpoch)
