"""Dealers that lie with a plan: in a run, in the pick, in the known answer, and about each other."""

import asyncio
import itertools
import random
from collections.abc import Callable
from pathlib import Path
from typing import get_args

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.ceremony.joint.toy import INVALID, wrong_in
from tests.unit.secrecy.ceremony.joint.world import (
    CLUSTER,
    DealersTable,
    SeatedDealer,
    assert_convicted,
    assert_forgotten,
    assert_names,
    notice_in,
)
from veil.errors import DeadlineExceeded
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.joint_ceremony import CeremonyStep, Charge, DealerAccusation, DealerHello, StepHeader, StepKind
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt, SignedHeader
from veil.secrecy.ceremony.joint.court import CeremonyCourt
from veil.secrecy.ceremony.joint.failures import CeremonyEnded, DealerCheated, DealersMissing
from veil.secrecy.ceremony.joint.lifecycle import give_up

pytestmark = pytest.mark.looptime

Says = tuple[bytes, ...]


def kept_at(dealer: SeatedDealer) -> int:
    (line,) = {line for line in dealer.lines if " is kept" in line}
    return int(line.split()[1]) - 1


def lie(dealer: SeatedDealer, kind: str, says: Callable[[Says], Says]) -> None:
    dealer.rewrite(lambda header: replace(header, says=says(header.says)) if header.step.kind == kind else header)


def accuse(dealer: SeatedDealer, accusation: DealerAccusation, *, readers: tuple[int, ...] = (0, 1)) -> None:
    """Posts an accusation in the name of a dealer that has stopped."""
    name = dealer.post_named("notice")
    accusing = encode(dealer.sign(replace(notice_in(dealer.posts[name][0]), state="accusing")))
    dealer.posts[name.replace("notice", "accusation")] = (encode(dealer.sign(accusation)), None)
    dealer.serves = lambda reader, asked, content: accusing if asked == name and reader in readers else content


@pytest.mark.long
async def test_a_cheat_in_one_run_is_caught_exactly_if_that_run_is_not_kept(tmp_path: Path) -> None:
    caught = []
    for seed, turn in itertools.product(range(6), (0, 1)):
        table = DealersTable(tmp_path / f"{seed}-{turn}", runs=3, seed=seed)
        anna, bert, cleo = table.dealers
        bert.mathematics.twist, bert.confesses = wrong_in(seed % 3, turn), False
        outcomes = await table.run(anna, cleo, bert)
        caught.append(kept_at(anna) != seed % 3)
        for dealer, outcome in zip((anna, cleo), outcomes, strict=False):
            if caught[-1]:
                await assert_convicted(outcome, dealer, bert, f"turn {turn + 1} in run {seed % 3 + 1}")
            else:
                assert isinstance(outcome, KeyEpoch)
    assert set(caught) == {True, False}


@pytest.mark.long(in_ci=True)
async def test_a_wrong_part_is_caught_by_the_replay_or_by_the_known_answer(tmp_path: Path) -> None:
    kept = set()
    for seed in range(6):
        table = DealersTable(tmp_path / str(seed), seed=seed)
        anna, bert, cleo = table.dealers
        cleo.mathematics.twist, cleo.confesses = wrong_in(0, "part"), False
        for dealer, outcome in zip((anna, bert), await table.run(), strict=False):
            await assert_convicted(outcome, dealer, cleo, "digest of its part in run 1")
            assert "sign" not in {step.kind for _, step in dealer.signed}
        kept.add(kept_at(anna))
    assert kept == {0, 1}


async def test_a_cheat_cannot_stop_the_checks_by_stopping(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, runs=4)
    anna, _, cleo = table.dealers
    cleo.mathematics.twist = lambda run, what, right: bytes(32) if run >= 2 and what == 0 else right
    cleo.stops_at = lambda step: step.kind == "checked"
    await assert_convicted((await table.run())[0], anna, cleo)


async def test_an_invalid_message_to_one_dealer_convinces_the_other(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    anna.mathematics.twist, anna.confesses = wrong_in(1, 1, INVALID), False
    for dealer, outcome in zip((bert, cleo), await table.run(bert, cleo, anna), strict=False):
        await assert_convicted(outcome, dealer, anna, "sent an invalid point")


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize(
    ("kind", "says", "words"),
    [
        ("coin", lambda says: (bytes(32),), "another coin"),
        ("open", lambda says: tuple(seed and bytes(32) for seed in says), "another seed"),
        ("open", lambda says: (b"", b""), "malformed"),
        ("again", lambda says: (bytes(32), *says[1:]), "changed its messages"),
        ("part", lambda says: (bytes(32),), "changed its part"),
        ("reopen", lambda says: (bytes(32),), "another seed"),
    ],
)
async def test_a_header_against_a_commitment_convicts(
    tmp_path: Path, kind: str, says: Callable[[Says], Says], words: str
) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.mathematics.twist = wrong_in(None, "partial")
    lie(cleo, kind, says)
    for dealer, outcome in zip((anna, bert), await table.run(), strict=False):
        await assert_convicted(outcome, dealer, cleo, words)


async def test_opening_the_kept_run_in_place_of_another_convicts(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    lie(
        cleo, "open", lambda says: tuple(b"" if said else seed for said, seed in zip(says, cleo.files.seeds().seeds, strict=True))
    )
    for dealer, outcome in zip((anna, bert), await table.run(), strict=False):
        await assert_convicted(outcome, dealer, cleo, "withheld its seed")


async def test_a_wrong_partial_convicts(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.mathematics.twist = wrong_in(None, "partial")
    for dealer, outcome in zip((anna, bert), await table.run(), strict=False):
        await assert_convicted(outcome, dealer, cleo, "partial decryption")


async def test_a_signature_of_something_else_convicts(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.stops_at = lambda step: step.kind == "done"
    lie(cleo, "sign", lambda says: (cleo.identity.sign(b"another epoch"),))
    for dealer, outcome in zip((anna, bert), await table.run(), strict=False):
        await assert_convicted(outcome, dealer, cleo, "not of the epoch")


async def test_another_result_ends_the_ceremony_and_convicts_nobody(tmp_path: Path) -> None:
    """An honest machine that rounds differently has another partial, too."""
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.mathematics.twist = lambda run, what, right: bytes(32) if what in ("result", "partial") else right
    *outcomes, odd = await table.run()
    for outcome in outcomes:
        assert_names(outcome, CeremonyEnded, cleo, saying="another known answer")
    assert_names(odd, CeremonyEnded, anna, bert)
    for dealer in table.dealers:
        assert_forgotten(dealer)
        assert not dealer.files.evidence()


async def test_keys_that_fail_by_themselves_are_never_signed(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    anna.mathematics.is_right = bert.mathematics.is_right = lambda keys, partials: False
    bert.stops_at = lambda step: step.kind == "reopen"
    await table.run()
    bert.behave()
    del anna.mathematics.is_right, bert.mathematics.is_right  # even if the answer were right now, anna's seed is public
    for outcome in await table.run():
        assert_names(outcome, CeremonyEnded, saying="all dealers followed their seeds")


async def test_another_block_hash_ends_the_ceremony_before_any_coin_is_opened(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, _, cleo = table.dealers
    cleo.chain.fork = b"another"
    for outcome in (await table.run())[:2]:
        assert_names(outcome, CeremonyEnded, cleo, saying="another hash of block 101")
    assert "coin" not in {step.kind for dealer in table.dealers for _, step in dealer.signed}
    assert_forgotten(anna)


async def test_the_block_is_after_the_highest_head_and_a_false_head_is_named(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    cleo = table.dealers[2]
    cleo.chain.newest = 10**9
    for outcome in (await table.run())[:2]:
        assert_names(outcome, DealersMissing, cleo, saying="reported block 1000000000 as the newest")


async def test_a_chain_that_stands_still_is_blamed_on_no_dealer(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    for dealer in table.dealers:
        dealer.chain.stalled = True
    assert [type(outcome) for outcome in await table.run()] == [DeadlineExceeded] * 2
    for dealer in table.dealers:
        dealer.chain.stalled, dealer.chain.newest = False, 500
    assert (await table.finish()).block == 101


@pytest.mark.long
async def test_a_dealer_that_stops_at_its_coin_gets_no_second_pick_from_a_reorg(tmp_path: Path) -> None:
    for seed in range(4):
        undisturbed = await DealersTable(tmp_path / f"{seed}-whole", runs=4, seed=seed).finish()
        table = DealersTable(tmp_path / str(seed), runs=4, seed=seed)
        cleo = table.dealers[2]
        cleo.stops_at = lambda step: step.kind == "coin"
        assert "cleo has stopped at the point where it can know which run is kept" in (await table.run())[0].message
        cleo.behave()
        for dealer in table.dealers:
            dealer.chain.fork, dealer.chain.newest = b"reorganised", 200
        assert await table.finish() == undisturbed


async def test_giving_up_after_the_pick_repeats_the_advice(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    bert.stops_at = lambda step: step.kind == "open"
    await table.run()
    await give_up(anna.site)
    assert "go on without" in anna.lines[-1]


def test_the_pick_depends_on_each_coin_and_on_the_transcript_and_is_even(tmp_path: Path) -> None:
    terms = replace(DealersTable(tmp_path).dealers[0].terms, runs=4)
    attempt = CeremonyAttempt(CLUSTER, (DealerHello(terms=terms, seeds=(bytes(32),) * 4, coin=bytes(32)),) * 3)
    for varied in range(4):
        counts = [0] * 4
        for value in range(400):
            follows, *coins = (sha256(b"%d" % (value if place == varied else 0)) for place in range(4))
            counts[attempt.pick_run([SignedHeader(0, CeremonyStep(kind="coin"), follows, (coin,), None) for coin in coins])] += 1
        assert min(counts) > 70


async def test_a_proven_cheat_gets_no_second_attempt(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    lie(cleo, "coin", lambda says: (bytes(32),))
    first = (await table.run())[0]
    (second,) = await table.run(anna)
    assert (type(second), second.message) == (DealerCheated, first.message)
    anna.terms = bert.terms = replace(anna.terms, dealers=anna.terms.dealers[:2])
    anna.mathematics.dealers = bert.mathematics.dealers = 2
    del table.dealers[2]
    await table.finish()


@pytest.mark.parametrize("readers", [(0, 1), (0,)], ids=["to both", "to anna alone"])
@pytest.mark.parametrize("charge", [charge for charge in get_args(Charge) if charge != "partial"])
@pytest.mark.simulation
async def test_a_false_accusation_convicts_the_accuser(tmp_path: Path, charge: Charge, readers: tuple[int, ...]) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.stops_at = lambda step: step.kind == "checked"
    await table.run()
    of_bert = [signed for record in cleo.files.steps() for signed in record.headers if signed.signer == bert.peer]
    ceremony = decode(of_bert[0].body, StepHeader).ceremony
    accuse(cleo, DealerAccusation(ceremony=ceremony, charge=charge, exhibits=tuple(of_bert[:2])), readers=readers)
    for dealer, outcome in zip((anna, bert), await table.run(anna, bert), strict=True):
        await assert_convicted(outcome, dealer, cleo, "proves nothing")


async def test_an_honest_accusation_of_an_earlier_attempt_counts_for_nothing(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.stops_at = lambda step: step.kind == "head"
    await table.run()
    old = DealerAccusation(ceremony=bytes(32), charge="malformed", exhibits=())
    accuse(cleo, old)
    cleo.posts[cleo.post_named("accusation")] = (encode(bert.sign(old)), None)
    for outcome in await table.run(anna, bert):
        assert_names(outcome, DealersMissing, cleo)


async def test_a_dealer_that_is_kept_waiting_says_for_whom(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)
    _, bert, cleo = table.dealers
    cleo.serves = lambda reader, name, content: None if reader == 1 and name.startswith("payload") else content
    at_anna, at_bert, _ = await table.run()
    assert_names(at_anna, DealersMissing, bert, saying="it last said that it waits for cleo")
    assert_names(at_bert, DealersMissing, cleo)
    assert "without" not in at_anna.hint


@pytest.mark.long(in_ci=True)
async def test_two_cheats_cannot_convict_the_honest_dealer_with_any_exhibits(tmp_path: Path) -> None:
    """They have all of anna's headers up to her signature, sign what they like, and even know her seed of the kept run."""
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    for cheat in (bert, cleo):
        cheat.mathematics.twist = wrong_in(None, 0)
        cheat.stops_at = lambda step: step.kind == "done"
    anna.mathematics.runs = bert.mathematics.runs = cleo.mathematics.runs
    with pytest.MonkeyPatch.context() as patch:  # nobody checks, so that anna signs headers that follow false ones
        patch.setattr(CeremonyCourt, "examine", lambda *_: asyncio.sleep(0))
        patch.setattr("veil.secrecy.ceremony.joint.lockstep.Lockstep._admit", _unchecked)
        await table.run()
    attempt = CeremonyAttempt(CLUSTER, anna.files.hellos().hellos)
    court = CeremonyCourt(attempt, anna.mathematics)
    steps = [sorted(record.headers, key=lambda signed: signed.signer) for record in anna.files.steps()]
    real = [signed for headers in steps for signed in headers]

    def cleaned(signed):
        """Returns a cheat's header as its seed has it, so that anna's is the first that differs."""
        header, dealer = decode(signed.body, StepHeader), table.dealers[attempt.peers.index(signed.signer)]
        return dealer.sign(replace(header, says=due.get((header.step, dealer.number), header.says))) if dealer.number else signed

    due = {}
    for run in range(2):
        seeds = [dealer.files.seeds().seeds[run] for dealer in table.dealers]
        players = [await anna.mathematics.player(attempt.context(run), dealer, seed) for dealer, seed in enumerate(seeds)]
        async for step, says in court._statements(run, players, None):
            due |= {(step, dealer): said for dealer, said in enumerate(says)}
    forged = list(map(cleaned, real))
    assert forged != real

    chance, convicted = random.Random(0), set()
    whole = [exhibits[start:] for exhibits in (real, forged) for start in range(0, len(real), 3)]
    few = [chance.choices(real + forged, k=chance.choice([1, 2, 2, 4])) for _ in range(150)]
    pairs = itertools.product([signed for signed in real if signed.signer == anna.peer], repeat=2)
    for exhibits, charge in itertools.product([*whole, *few, *pairs], get_args(Charge)):
        attachment = chance.choice([b"", INVALID])
        accusation = DealerAccusation(ceremony=attempt.name, charge=charge, exhibits=tuple(exhibits), attachment=attachment)
        if conviction := await court.judge(2, accusation):
            convicted.add(conviction.dealer)
    assert convicted == {1, 2}


async def _unchecked(self, header: SignedHeader) -> bool:
    if header.step == self._transcript.last and not self._transcript.header(header.step, header.dealer):
        self._transcript.add(header)
    return True


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("seed", range(30))
@pytest.mark.simulation
async def test_whatever_two_cheats_show_to_whom_no_honest_dealer_is_convicted(tmp_path: Path, seed: int) -> None:
    chance = random.Random(seed)
    table = DealersTable(tmp_path, chance.choice([3, 4, 4]), seed=seed)
    cheats = chance.sample(table.dealers, 2)
    for cheat in cheats:
        kind = chance.choice(get_args(StepKind))
        says = chance.choice([lambda says: says[::-1], lambda says: tuple(bytes(len(said)) for said in says)])
        cheat.rewrite(
            lambda header, kind=kind, says=says: replace(header, says=says(header.says)) if header.step.kind == kind else header,
            readers=chance.sample(range(4), chance.randint(1, 3)),
        )
        cheat.mathematics.twist = wrong_in(chance.randrange(4), chance.choice([0, 1, "part", "partial"]))
    outcomes = [outcome for dealer, outcome in zip(table.dealers, await table.run(), strict=True) if dealer not in cheats]
    for outcome in outcomes:
        if isinstance(outcome, DealerCheated | CeremonyEnded) or "go on without" in getattr(outcome, "hint", ""):
            assert set(outcome.dealers) <= {cheat.peer for cheat in cheats}, outcome.message
    assert len({outcome for outcome in outcomes if isinstance(outcome, KeyEpoch)}) <= 1
