"""How dealers come to one attempt: terms that differ, attempts that follow each other, giving up."""

import asyncio
import os
import re
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.ceremony.joint.world import IDENTITIES, DealersTable, assert_forgotten, assert_names
from veil.errors import ConfigInvalid, Conflict
from veil.model.wire.codec import encode
from veil.model.wire.dealers import check_dealers
from veil.model.wire.peers.joint_ceremony import CeremonyTerms, DealerGreeting, DealerHello
from veil.model.wire.peers.posts import NAME as POST_NAME
from veil.secrecy.ceremony.epoch_files import load_epoch
from veil.secrecy.ceremony.joint.failures import DealerLeft, DealersMissing, TermsDiffer
from veil.secrecy.ceremony.joint.files import forget_abandoned, unfinished_epoch
from veil.secrecy.ceremony.joint.lifecycle import give_up
from veil.secrecy.ceremony.joint.limits import GREETING_MAX_BYTES, RUNS_MAX

pytestmark = pytest.mark.looptime

OTHER = b"x" * 32
DIFFERENCES: dict[str, tuple[Any, str]] = {
    "version": ("0.8.0\x1b[2J", r"Veil 0.8.0\x1b[2J, not 0.7.0"),
    "epoch": (2, "epoch 2, not 1"),
    "runs": (3, "--runs 3, not 2"),
    "mode": ("designated", "the mode designated, not threshold"),
    "parameters": ("flooded", "the parameter set flooded, not plain"),
    "threshold": (3, "a threshold of 3, not 2"),
    "encoding": (OTHER, "a plan with other sizes"),
    "committee": (tuple(one.peer_id for one in IDENTITIES[2::-1]), "the committee cleo, bert, anna, not anna, bert, cleo"),
    "sealing_keys": ((OTHER,) * 3, "a committee file with another entry of anna, bert, cleo"),
    "determinism_class": (OTHER, "circuits for keys of other sizes"),
    "circuits": ((("default-top-1-of-4", OTHER),), "circuits for keys of other sizes"),
}


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("dealers", [2, 3, 5])
async def test_honest_dealers_end_with_the_same_signed_epoch(tmp_path: Path, dealers: int) -> None:
    table = DealersTable(tmp_path, dealers, runs=3)
    epoch = await table.finish()
    anna = table.dealers[0]
    check_dealers(anna.site.cluster, epoch)
    assert load_epoch(anna.out)[0] == epoch
    assert (epoch.dealers, epoch.runs, epoch.block) == (anna.terms.dealers, 3, 101)
    assert {"run 3 of 3 played", f"run {epoch.kept + 1} is kept (block 101)"} <= set(anna.lines)
    assert await table.finish() == epoch, "the same command after the end"


async def test_only_the_owner_reads_an_attempt_and_posts_have_plain_names(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    bert.stops_at = lambda step: step.kind == "done"
    await table.run()
    attempt = anna.site.directory / "attempt"
    assert {path.stat().st_mode & 0o777 for path in attempt.iterdir()} == {0o600, 0o700}
    assert attempt.stat().st_mode & 0o777 == 0o700
    assert all(re.fullmatch(POST_NAME, name) for name in anna.posts)
    assert not [name for name in anna.posts if ".play-" in name], "finished runs leave no payloads"
    assert "seeds=" not in repr(anna.files.seeds())


def test_every_term_has_its_words() -> None:
    assert {*DIFFERENCES, "dealers"} == set(CeremonyTerms.__struct_fields__)


@pytest.mark.parametrize("term", DIFFERENCES)
async def test_all_are_told_which_term_differs(tmp_path: Path, term: str) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    value, words = DIFFERENCES[term]
    cleo.terms = replace(anna.terms, **{term: value})
    for dealer in table.dealers:
        dealer.patience_s = 1e9
    *honest, odd = await table.run()
    for outcome in honest:
        assert_names(outcome, TermsDiffer, cleo, saying=f"cleo has {words}")
    assert_names(odd, TermsDiffer, anna, bert)


@pytest.mark.long(in_ci=True)
async def test_a_corrected_command_is_not_refused_for_the_greeting_of_the_last(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.terms = replace(anna.terms, runs=3)
    await table.run()
    early = asyncio.create_task(table.run(anna, bert))
    await asyncio.sleep(1)
    cleo.terms = anna.terms
    table.assert_finished(await cleo.command(), *await early)


async def test_a_dealer_that_the_others_do_not_list_is_told_so(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    anna.terms = bert.terms = replace(anna.terms, dealers=anna.terms.dealers[:2])
    outcome, _ = await table.run(cleo, anna)
    assert_names(outcome, TermsDiffer, anna, saying="anna has the dealers anna, bert, not anna, bert, cleo")
    assert outcome.message in cleo.lines, "it is said at once, and not only when the time is over"


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ("absent", "its operator has not started the command"),
        ("down", "its node does not answer"),
        ("too much", "too large"),
        ("another's", "not signed by it"),
        ("old", "has not read the present hello of anna, bert"),
    ],
)
async def test_a_dealer_that_does_not_join_is_named(tmp_path: Path, fault: str, words: str) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    if fault == "old":
        cleo.stops_at = lambda step: True
        await table.run()
        for dealer in (anna, bert):
            await give_up(dealer.site)
    cleo.down = fault == "down"
    if fault in ("too much", "another's"):
        await table.run(anna)
        cleo.posts["hello"] = (bytes(GREETING_MAX_BYTES + 1), None) if fault == "too much" else anna.posts["hello"]
    for outcome in await table.run(anna, bert):
        assert_names(outcome, DealersMissing, cleo, saying=words)
    cleo.behave()
    await give_up(cleo.site)
    await table.finish()


@pytest.mark.long(in_ci=True)
async def test_a_dealer_may_start_afresh_until_all_are_bound(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    anna.patience_s = 60
    waiting = asyncio.create_task(anna.command())
    assert_names((await table.run(bert))[0], DealersMissing, cleo)
    assert await give_up(bert.site) == 1
    table.assert_finished(*await table.run(bert, cleo), await waiting)


@pytest.mark.long(in_ci=True)
async def test_giving_up_deletes_the_seeds_and_tells_the_others(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.stops_at = lambda step: step.run == 1
    await table.run()
    cleo.behave()
    old = anna.files.seeds()
    assert unfinished_epoch(anna.site.directory) == 1
    assert await give_up(anna.site) == 1
    assert_forgotten(anna)
    assert (await give_up(anna.site), unfinished_epoch(anna.site.directory)) == (None, None)

    afresh, *behind = await table.run()
    assert_names(afresh, DealersMissing, bert, cleo, saying="earlier attempt")
    for outcome in behind:
        assert_names(outcome, DealerLeft, anna, saying="--give-up")
    assert not set(old.seeds) & set(anna.files.seeds().seeds)
    for dealer in (bert, cleo):
        await give_up(dealer.site)
    await table.finish()


async def test_a_dealer_that_gave_up_before_it_was_bound_is_found_out(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    anna.serves = lambda reader, name, content: first.setdefault(name, content)  # bert never sees that anna has read its hello
    first: dict[str, bytes] = {}
    await table.run()
    assert (unfinished_epoch(anna.site.directory), unfinished_epoch(bert.site.directory)) == (1, None)
    await give_up(bert.site)
    assert_names((await table.run(bert, anna))[1], DealerLeft, bert)


async def test_a_bound_dealer_refuses_other_terms_and_keeps_its_attempt(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    bert.stops_at = lambda step: step.kind == "head"
    await table.run()
    bert.behave()
    anna.terms = replace(bert.terms, runs=5)
    (refusal,) = await table.run(anna)
    assert type(refusal) is ConfigInvalid
    assert "--runs 2, not 5" in refusal.message
    anna.terms = bert.terms
    await table.finish()


@pytest.mark.long(in_ci=True)
async def test_the_next_ceremony_does_not_strand_a_dealer_that_is_late_in_the_last(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    anna.rewrite(lambda header: None if header.step.kind == "done" else header)
    epoch, late = await table.run()
    assert_names(late, DealersMissing, anna)
    anna.behave()
    anna.terms = replace(anna.terms, epoch=2)
    assert (await table.run())[1] == epoch
    bert.terms = anna.terms
    assert await table.finish() != epoch


async def test_one_directory_has_one_command_at_a_time(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    first = asyncio.create_task(anna.command())
    await asyncio.sleep(1)
    assert type((await table.run(anna))[0]) is Conflict
    with pytest.raises(Conflict):
        await give_up(anna.site)
    assert not forget_abandoned(anna.site.directory, older_than_s=-60)
    table.assert_finished(*await table.run(bert), await first)


async def test_an_abandoned_attempt_is_forgotten(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna = table.dealers[0]
    assert not forget_abandoned(anna.site.directory, older_than_s=0)
    assert not anna.site.directory.exists()
    await table.run(anna)
    assert not forget_abandoned(anna.site.directory, older_than_s=86_400)
    os.utime(anna.site.directory / "attempt", (0, 0))
    assert forget_abandoned(anna.site.directory, older_than_s=86_400)
    assert_forgotten(anna)


async def test_a_directory_with_other_files_is_refused_before_anything_is_posted(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna = table.dealers[0]
    anna.out.mkdir(parents=True)
    (anna.out / "key-epoch").write_text("ab" * 32)
    (refusal,) = await table.run(anna)
    assert "already exists" in refusal.message
    assert not anna.posts


def test_the_largest_greeting_is_within_its_limit(tmp_path: Path) -> None:
    dealer = DealersTable(tmp_path, 5).dealers[0]
    terms = replace(
        dealer.terms, runs=RUNS_MAX, committee=(OTHER,) * 64, sealing_keys=(OTHER,) * 64, circuits=(("n" * 128, OTHER),) * 120
    )
    greeting = DealerGreeting(hello=DealerHello(terms=terms, seeds=(OTHER,) * RUNS_MAX, coin=OTHER), seen=(OTHER,) * 5)
    assert len(encode(dealer.sign(greeting))) <= GREETING_MAX_BYTES // 2
