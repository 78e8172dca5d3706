"""Three dealers play in pairs. Whatever one of them changes, the others sign nothing; and it may stop as often as it likes."""

import asyncio
import itertools
import random
from pathlib import Path
from typing import get_args

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.ceremony.joint.toy import INVALID, ToyMathematics, wrong_in
from tests.unit.secrecy.ceremony.joint.world import (
    CLUSTER,
    DRAWING_WRITES,
    DealersTable,
    SeatedDealer,
    assert_convicted,
    assert_forgotten,
    assert_names,
    restarted,
)
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.dealers import TWIN_RUNS, TwinKeyEpoch, check_dealers
from veil.model.wire.peers.joint_ceremony import Charge, DealerAccusation, DealerGreeting
from veil.model.wire.signed import Signed
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt
from veil.secrecy.ceremony.joint.court import CeremonyCourt
from veil.secrecy.ceremony.joint.failures import CeremonyEnded, DealerCheated, DealerLeft, DealersMissing, TermsDiffer
from veil.secrecy.ceremony.joint.lifecycle import give_up

pytestmark = pytest.mark.looptime

KINDS = ("play", "digest", "answer", "reopen", "sign", "done")
SLICES = 2


def twins(directory: Path) -> DealersTable:
    return DealersTable(directory, runs=TWIN_RUNS)


def cheat_in(dealer: SeatedDealer, pair: int, what: int | str, wrong: bytes = bytes(32)) -> None:
    dealer.mathematics, dealer.confesses = ToyMathematics(pair, 3, wrong_in(None, what, wrong)), False


def kinds_signed(dealer: SeatedDealer) -> set[str]:
    return {step.kind for _, step in dealer.signed}


async def until_signed(directory: Path) -> tuple[DealersTable, CeremonyAttempt]:
    """Returns dealers that have signed, and still have their seeds and posts."""
    table = twins(directory)
    for dealer in table.dealers:
        dealer.stops_at = lambda step: step.kind == "done"
    await table.run()
    return table, CeremonyAttempt(CLUSTER, table.dealers[0].files.hellos().hellos)


async def test_twins_sign_one_epoch_without_a_block_and_open_no_seed(tmp_path: Path) -> None:
    table = twins(tmp_path)
    for dealer in table.dealers:
        dealer.chain.stalled = True
    epoch = await table.finish()
    assert type(epoch) is TwinKeyEpoch
    check_dealers(CLUSTER, epoch)
    assert kinds_signed(table.dealers[0]) == set(KINDS) - {"reopen"}


async def test_each_dealer_lacks_one_seed_and_no_post_has_any(tmp_path: Path) -> None:
    table, attempt = await until_signed(tmp_path)
    own = [dealer.files.seeds().seeds[0] for dealer in table.dealers]
    known = [set(attempt.players_seeds(number, seed).values()) for number, seed in enumerate(own)]
    every = set().union(*known)
    assert (len(every), [len(every - seeds) for seeds in known]) == (3, [1, 1, 1])
    assert every.isdisjoint(attempt.players_seeds(0, sha256(b"a guess")).values())
    posted = b"".join(content for dealer in table.dealers for content, _ in dealer.posts.values())
    assert not [seed for seed in (*own, *every) if seed in posted]


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize(
    ("number", "pair", "what"),
    [
        (number, pair, what)
        for number, pair in itertools.permutations(range(3), 2)
        for what in (0, 1, "part", "partial")
        if (pair, what) != (2, 1)  # the last pair sends nothing in that turn
    ],
)
async def test_every_deviation_of_one_dealer_convicts_it(tmp_path: Path, number: int, pair: int, what: int | str) -> None:
    """The known answer would pass, as it does for a cheat that only changes a member's box."""
    table = twins(tmp_path)
    cheat_in(cheat := table.dealers[number], pair, what)
    for dealer in table.dealers:
        dealer.mathematics.is_right = lambda keys, partials: True
    for dealer, outcome in zip(table.dealers, await table.run(), strict=True):
        if dealer is not cheat:
            await assert_convicted(outcome, dealer, cheat, "did not follow its seed")
            assert "sign" not in kinds_signed(dealer)
            assert ("digest" in kinds_signed(dealer)) == (what in ("part", "partial")), "no false message is answered"
            assert type(await dealer.command()) is DealerCheated


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("kind", ["play", "digest"])
async def test_a_payload_counts_only_with_the_digest_of_both_twins(tmp_path: Path, kind: str) -> None:
    undisturbed = await twins(tmp_path / "whole").finish()
    table = twins(tmp_path)
    cleo = table.dealers[2]
    cleo.serves = lambda reader, name, content: sha256(content) if f".{kind}-" in name else content
    assert_names((await table.run())[1], DealersMissing, cleo, saying="another digest")
    cleo.behave()
    assert await table.finish() == undisturbed


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("kind", ["play", "digest", "answer", "sign"])
@pytest.mark.parametrize("readers", [(0, 1), (1,)], ids=["to both", "to bert alone"])
@pytest.mark.parametrize("last", [lambda said: (), lambda said: (bytes(len(said)),)], ids=["short", "false"])
async def test_another_header_ends_the_ceremony_and_names_only_its_signer(
    tmp_path: Path, kind: str, readers: tuple[int, ...], last
) -> None:
    table = twins(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.rewrite(
        lambda one: replace(one, says=(*one.says[:-1], *last(one.says[-1]))) if one.step.kind == kind else one, readers=readers
    )
    for dealer, outcome in zip((anna, bert), await table.run(), strict=False):
        assert outcome.dealers == (cleo.peer,)
        assert not {"sign", "reopen"} <= kinds_signed(dealer)
        assert not dealer.out.exists()


async def test_opening_another_seed_convicts(tmp_path: Path) -> None:
    table = twins(tmp_path)
    anna, _, cleo = table.dealers
    cheat_in(cleo, 0, 0)
    cleo.rewrite(lambda header: replace(header, says=(bytes(32),)) if header.step.kind == "reopen" else header)
    await assert_convicted((await table.run())[0], anna, cleo, "another seed")


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("kind", KINDS)
async def test_a_dealer_that_stops_is_named_and_may_come_again(tmp_path: Path, kind: str) -> None:
    table = twins(tmp_path)
    anna, bert, cleo = table.dealers
    if kind == "reopen":
        cheat_in(cleo, 0, 0)
    cleo.stops_at = lambda step: step.kind == kind
    for outcome in (await table.run())[:2]:
        assert_names(outcome, DealersMissing, cleo)
        assert "refuses" not in outcome.hint
    assert any("the pair bert, cleo disagrees" in line for line in anna.lines) == (kind == "reopen")
    cleo.behave()
    cleo.mathematics = ToyMathematics(0, 3)
    for dealer in (anna, bert, cleo):
        assert await give_up(dealer.site) == 1
        assert_forgotten(dealer)
    await table.finish()


async def test_a_dealer_that_gives_up_is_named_at_once(tmp_path: Path) -> None:
    table = twins(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.stops_at = lambda step: step.turn == 1
    await table.run()
    cleo.behave()
    await give_up(cleo.site)
    anna.patience_s = bert.patience_s = 1e9
    for outcome in await table.run(anna, bert):
        assert_names(outcome, DealerLeft, cleo)


@pytest.mark.parametrize("first", range(SLICES))
@pytest.mark.long
async def test_a_kill_at_any_write_loses_nothing(tmp_path: Path, first: int) -> None:
    undisturbed = await twins(tmp_path / "whole").finish()
    for write in itertools.count(1 + first, SLICES):
        table = twins(tmp_path / str(write))
        anna, bert, cleo = table.dealers
        bert.draws_anew = write > DRAWING_WRITES
        outcomes = await asyncio.gather(anna.command(), restarted(bert, write), cleo.command())
        if outcomes[1] is None:
            break
        table.assert_finished(undisturbed, *outcomes)
    assert write > 80


@pytest.mark.long
async def test_a_kill_at_any_write_saves_no_cheat(tmp_path: Path) -> None:
    for write in itertools.count(1):
        anna, bert, cleo = twins(tmp_path / str(write)).dealers
        cheat_in(cleo, 1, 1)
        outcome, *_ = await asyncio.gather(restarted(anna, write), bert.command(), cleo.command())
        if outcome is None:
            break
        await assert_convicted(outcome, anna, cleo)
    assert write > 30


@pytest.mark.long(in_ci=True)
async def test_twins_go_on_after_their_nodes_have_lost_every_post(tmp_path: Path) -> None:
    undisturbed = await twins(tmp_path / "whole").finish()
    table = twins(tmp_path)
    for at in [("play", 1), ("digest", 0), ("answer", 0), ("sign", 0)]:
        table.dealers[1].stops_at = lambda step, at=at: (step.kind, step.turn) == at
        await table.run()
        for dealer in table.dealers:
            dealer.behave()
            dealer.posts.clear()
    assert await table.finish() == undisturbed


async def test_keys_whose_seed_was_opened_are_never_signed(tmp_path: Path) -> None:
    table = twins(tmp_path)
    for dealer in table.dealers:
        dealer.mathematics.is_right = lambda keys, partials: False
    table.dealers[1].stops_at = lambda step: step.kind == "reopen"
    await table.run()
    for dealer in table.dealers:
        dealer.behave()
        del dealer.mathematics.is_right
    for outcome in await table.run():
        assert_names(outcome, CeremonyEnded, saying="all dealers followed their seeds")


async def test_a_machine_that_rounds_differently_is_not_convicted(tmp_path: Path) -> None:
    table = twins(tmp_path)
    cleo = table.dealers[2]
    cleo.mathematics = ToyMathematics(0, 3, lambda run, what, right: bytes(32) if what in ("result", "partial") else right)
    for outcome in (await table.run())[:2]:
        assert_names(outcome, CeremonyEnded, cleo, saying="another known answer")


async def test_an_invalid_message_of_both_twins_convicts_one_of_them(tmp_path: Path) -> None:
    table = twins(tmp_path)
    anna, bert, cleo = table.dealers
    for cheat in (bert, cleo):
        cheat_in(cheat, 0, 0, INVALID)
    await assert_convicted((await table.run())[0], anna, bert)


async def test_no_exhibits_convict_an_honest_twin(tmp_path: Path) -> None:
    table, attempt = await until_signed(tmp_path)
    anna, chance = table.dealers[0], random.Random(0)
    court = CeremonyCourt(attempt, anna.mathematics)
    headers = [signed for record in anna.files.steps() for signed in record.headers]
    payloads = [content for dealer in table.dealers for name, (content, _) in dealer.posts.items() if name.startswith("payload")]
    cases = [("refused", [signed], payload) for signed in headers for payload in (b"", *payloads)]
    cases += [(charge, chance.sample(headers, 2), b"") for charge in get_args(Charge) for _ in range(30)]
    for charge, exhibits, attachment in cases:
        accusation = DealerAccusation(ceremony=attempt.name, charge=charge, exhibits=tuple(exhibits), attachment=attachment)
        conviction = await court.judge(2, accusation)
        assert conviction is None or "proves nothing" in conviction.finding


async def test_a_key_of_low_order_binds_no_dealer(tmp_path: Path) -> None:
    table = twins(tmp_path)
    cleo = table.dealers[2]

    def serves(reader: int, name: str, content: bytes) -> bytes:
        greeting = decode(decode(content, Signed).body, DealerGreeting)
        return encode(cleo.sign(replace(greeting, hello=replace(greeting.hello, seeds=(bytes(32),)))))

    cleo.serves = serves
    assert_names((await table.run())[0], DealersMissing, cleo, saying="malformed")


async def test_a_dealer_that_asks_for_runs_is_told_apart(tmp_path: Path) -> None:
    table = twins(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.terms = replace(cleo.terms, runs=16)
    at_anna, _, at_cleo = await table.run()
    assert_names(at_anna, TermsDiffer, cleo, saying="has --runs 16, not twins")
    assert_names(at_cleo, TermsDiffer, anna, bert, saying="has twins, not --runs 16")
