"""In a round with sealed marks, on real ciphertexts, every node gets the rows that are meant for it and no others.

That holds for malformed tables and demands too, and no false mark gets an offer or a key.
"""

import random
from collections.abc import Callable

import pytest
import pytest_asyncio
from msgspec import structs

from tests.integration.fhe.sealed_round import EMPTY_PLACE, NODES, NONE_FITS, QUORUM, THRESHOLD, Question, SealedRound
from tests.unit.secrecy.placement.simulator.table import NODE
from veil.base.identity import seal
from veil.model.wire.codec import encode
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes, MarkKeyRequest, SealedRelease
from veil.model.wire.placement.rounds import Accept, ContentKeyShare, Offer, ReleaseRequest
from veil.model.wire.signed import Signed
from veil.secrecy.fhe.decryption import partials, threshold
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL, SLOTS, parse_encoding
from veil.secrecy.fhe.encryption import selection, vectors

pytestmark = [pytest.mark.fhe, pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(600)]

NO_ROOM = INFEASIBLE_LEVEL
HEADER_BYTES = vectors.TELEMETRY_BYTES - 2 * SLOTS * vectors.TELEMETRY_BITS // 8
CHEAT, LIAR, WINNER = 3, 0, 1
"""In the round ``decided``: a node without a mark, the committee member that helps it, and a node with a mark."""


def at_levels(world, *levels: int) -> list[bytes]:
    return [world.encryptor.telemetry(NODE, (level + 0.5) / INFEASIBLE_LEVEL) for level in levels]


def noise_like(vector: bytes) -> bytes:
    return vector[:HEADER_BYTES] + random.Random(2026).randbytes(len(vector) - HEADER_BYTES)


def offered(round: SealedRound) -> set[int]:
    return {one.receiver for one in round.of_kind(Offer)}


def shown(round: SealedRound) -> set[int]:
    return {one.sender for one in round.of_kind(MarkAnswer) if one.message.parts}


def assert_only_the_chosen_are_seen(round: SealedRound) -> None:
    """A candidate gets its own row, a member those of the nodes with an offer, the coordinator those of the marked."""
    ones = round.ones()
    marked = set() if NONE_FITS in ones else ones
    assert round.given_keys() == offered(round) <= shown(round) == marked
    for node in NODES:
        allowed = {node, NONE_FITS}
        allowed |= offered(round) if node + 1 in QUORUM else set()
        allowed |= marked if node == round.coordinator else set()
        assert round.rows_reaching(node) <= allowed, node
    for node, kept in round.kept:
        assert round.rows_in(encode(kept.transcript)) <= {NONE_FITS, *offered(round)}, (node, kept.role)


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def decided(sealed_world, sealed_evaluator) -> SealedRound:
    return await Question(sealed_world, sealed_evaluator, at_levels(sealed_world, 4, 0, 1, 3), replicas=2).played()


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def tied(sealed_world, sealed_evaluator) -> SealedRound:
    """Another round about the same workload: three nodes are marked for two replicas, CHEAT among them."""
    return await Question(sealed_world, sealed_evaluator, at_levels(sealed_world, 1, NO_ROOM, 1, 1), replicas=2).played()


async def test_the_two_best_open_their_marks_and_take_the_replicas(decided: SealedRound) -> None:
    assert parse_encoding(decided.world.ceremony.material.encoding).inputs == "rerandomised"
    assert decided.ones() == {one.sender for one in decided.of_kind(Accept)} == {1, 2}
    assert_only_the_chosen_are_seen(decided)
    assert decided.rows_reaching(0) == {0, 1, 2, NONE_FITS}
    assert decided.rows_reaching(3) - decided.ones() == {3, NONE_FITS}
    assert len({len(encode(one.message)) for one in decided.of_kind(MarkAnswer)}) == 1


async def test_members_do_not_see_a_marked_node_that_gets_no_offer(tied: SealedRound) -> None:
    assert (tied.ones(), len(offered(tied))) == ({0, 2, 3}, 2)
    assert_only_the_chosen_are_seen(tied)


async def test_one_replica_is_chosen_and_an_empty_place_is_opened_by_no_node(sealed_world, sealed_evaluator) -> None:
    round = await Question(sealed_world, sealed_evaluator, [*at_levels(sealed_world, 3, 2, 4), None], replicas=1).played()
    assert EMPTY_PLACE in round.rows
    assert round.ones() == round.given_keys() == {1}
    assert_only_the_chosen_are_seen(round)


async def test_the_check_notices_a_node_that_gives_its_parts_away(decided: SealedRound) -> None:
    def tells_all(sender, receiver, message):
        return structs.replace(message, parts=decided.parts_of(sender)) if isinstance(message, MarkAnswer) else message

    round = await decided.question.played(tells_all)
    assert round.rows_reaching(round.coordinator) == {*NODES, NONE_FITS}


# malformed tables and demands


@pytest.mark.parametrize("replicas", [1, 2])
@pytest.mark.parametrize("table", ["noise", "past the padding bit"])
async def test_a_malformed_table_shows_its_sender_its_own_mark_alone(sealed_world, sealed_evaluator, table, replicas) -> None:
    honest = at_levels(sealed_world, NO_ROOM, 0, 4)
    malformed = noise_like(honest[0]) if table == "noise" else selection.encrypt_table(sealed_world.key, [29] * SLOTS)
    round = await Question(sealed_world, sealed_evaluator, [*honest, malformed], replicas).played()
    assert 0 not in round.ones()
    assert round.given_keys()
    assert_only_the_chosen_are_seen(round)


@pytest.mark.parametrize("replicas", [1, 2])
@pytest.mark.parametrize("demand", ["noise", "one slot four times"])
async def test_a_malformed_demand_opens_no_more_rows(sealed_world, sealed_evaluator, demand, replicas) -> None:
    vector = noise_like(sealed_world.raw_demand()) if demand == "noise" else selection.encrypt_demand(sealed_world.key, (0,) * 4)
    round = await Question(sealed_world, sealed_evaluator, at_levels(sealed_world, 4, 0, 1, 3), replicas, vector).played()
    assert round.of_kind(SealedRelease)
    assert_only_the_chosen_are_seen(round)


async def test_a_demand_of_the_wrong_form_is_never_evaluated(decided: SealedRound, sealed_evaluator) -> None:
    world = decided.world
    round = await Question(world, sealed_evaluator, decided.question.telemetry, 2, world.raw_demand()[:-1]).played()
    assert round.of_kind(ReleaseRequest)
    assert (round.result, round.of_kind(SealedRelease), round.given_keys()) == (b"", [], set())


# false marks


def shifted(round: SealedRound, signed: Signed, *, row: int = 0, by: int = 1) -> Signed:
    """Returns a part that its member changed so that every subset with it opens ``by`` more in one of its two rows."""
    part = round.part(signed)
    read = partials.unpack_rows(part.partial, QUORUM, THRESHOLD, part.member, 2)
    for values in read.parts.values():
        values[row] = (values[row] - by * threshold.BIT) % threshold.FIELD
    body = b"".join(value.to_bytes(threshold.VALUE_BYTES, "big") for values in read.parts.values() for value in values)
    changed = part.partial[: -len(body + read.rows)] + body + read.rows
    return round.table.signed(part.member - 1, structs.replace(part, partial=changed))


def with_a_wrong_partial(round: SealedRound, other: SealedRound) -> tuple[Signed, ...]:
    liars, *honest = round.parts_of(CHEAT)
    return shifted(round, liars), *honest


def with_another_row(round: SealedRound, other: SealedRound) -> tuple[Signed, ...]:
    marked = structs.replace(round.part(round.parts_of(WINNER)[LIAR]), candidate=round.table.peers[CHEAT])
    return round.table.signed(LIAR, marked), *round.parts_of(CHEAT)[1:]


def renamed(round: SealedRound, sign: Callable[[Signed, object], Signed]) -> tuple[Signed, ...]:
    """Returns the winner's parts under the name of CHEAT."""
    cheat = round.table.peers[CHEAT]
    return tuple(sign(one, structs.replace(round.part(one), candidate=cheat)) for one in round.parts_of(WINNER))


FALSE_MARKS: dict[str, Callable[[SealedRound, SealedRound], tuple[Signed, ...]]] = {
    "its own parts": lambda round, other: round.parts_of(CHEAT),
    "another candidate's": lambda round, other: round.parts_of(WINNER),
    "another round's": lambda round, other: other.parts_of(CHEAT),
    "renamed under the old signatures": lambda round, other: renamed(
        round, lambda old, new: structs.replace(old, body=encode(new))
    ),
    "renamed and signed by one member": lambda round, other: renamed(round, lambda old, new: round.table.signed(LIAR, new)),
    "one member's part of another row": with_another_row,
    "one wrong partial": with_a_wrong_partial,
    "one wrong partial, unchecked": lambda round, other: with_a_wrong_partial(round, other)[:THRESHOLD],
    "one wrong partial, and an honest one twice": lambda round, other: (
        *with_a_wrong_partial(round, other)[:THRESHOLD],
        round.parts_of(CHEAT)[1],
    ),
}


async def keys_for(round: SealedRound, winner: int, parts: tuple[Signed, ...]) -> list[ContentKeyShare]:
    """Returns the key shares that the committee gives when the coordinator shows it ``parts``."""
    asked = round.of_kind(ReleaseRequest)[-1].message
    request = MarkKeyRequest(
        open=asked.open,
        inputs=asked.inputs,
        evaluation=round.part(round.parts_of(winner)[0]).evaluation,
        winner=round.table.peers[winner],
        piece="resources",
        parts=parts,
    )
    sent = [one.message for member in QUORUM for one in await round.send(round.coordinator, member - 1, request)]
    return [message for message in sent if isinstance(message, ContentKeyShare)]


async def test_the_wrong_partial_would_pass_for_a_mark_without_the_check(decided: SealedRound, tied: SealedRound) -> None:
    parts = map(decided.part, FALSE_MARKS["one wrong partial, unchecked"](decided, tied))
    opened = decided.world.combiner.open_rows(QUORUM, {part.member: part.partial for part in parts}, 2)
    assert (opened.bits, opened.checked) == ([1, 0], False)


@pytest.mark.parametrize("kind", FALSE_MARKS)
async def test_a_false_mark_gets_no_offer_and_no_key(decided: SealedRound, tied: SealedRound, kind: str) -> None:
    """The node shows it to an honest coordinator; then the coordinator itself shows it to the key holders."""
    parts = FALSE_MARKS[kind](decided, tied)

    def cheats(sender, receiver, message):
        return structs.replace(message, parts=parts) if sender == CHEAT and isinstance(message, MarkAnswer) else message

    round = await decided.question.played(cheats)
    assert round.parts_of(CHEAT) == decided.parts_of(CHEAT), "the same round once more"
    assert CHEAT in shown(round)
    assert offered(round) == round.given_keys() == {1, 2}
    assert await keys_for(round, CHEAT, parts) == []
    assert len(await keys_for(round, WINNER, round.parts_of(WINNER))) == len(QUORUM)


async def test_a_mark_beside_none_fits_gets_no_key(sealed_world, sealed_evaluator) -> None:
    """``choose`` marks every candidate when none fits."""
    round = await Question(sealed_world, sealed_evaluator, at_levels(sealed_world, *[NO_ROOM] * 4), replicas=1).played()
    assert round.ones() == {*NODES, NONE_FITS}
    assert not round.of_kind(MarkBoxes)
    assert_only_the_chosen_are_seen(round)

    liars, *honest = parts = round.parts_of(CHEAT)
    somebody_fits = shifted(round, liars, row=1, by=-1)
    for proof in (parts, (somebody_fits, *honest), (somebody_fits, honest[0])):
        assert await keys_for(round, CHEAT, proof) == []

    part, opening = round.part(liars), round.of_kind(ReleaseRequest)[-1].message.open
    boxes = MarkBoxes(
        open=opening, members=QUORUM, evaluation=part.evaluation, transcript=part.transcript, boxes=round.boxes_of(CHEAT)
    )
    (answer,) = await round.send(round.coordinator, CHEAT, boxes)
    assert (answer.message.parts, answer.message.disputed) == ((), False)
    assert not round.given_keys()


async def test_a_coordinator_that_hands_out_the_wrong_boxes_learns_nothing(decided: SealedRound) -> None:
    def swaps(sender, receiver, message):
        return structs.replace(message, boxes=decided.boxes_of((receiver + 1) % 4)) if isinstance(message, MarkBoxes) else message

    round = await decided.question.played(swaps)
    assert {(one.message.parts, one.message.disputed) for one in round.of_kind(MarkAnswer)} == {((), True)}
    assert all(round.rows_reaching(node) <= {node, NONE_FITS} for node in NODES)
    assert not round.given_keys()


@pytest.mark.parametrize("filler", [(), (b"no box",)], ids=["too few boxes", "an unreadable third"])
async def test_a_coordinator_cannot_probe_marks_with_its_own_wrong_part(decided: SealedRound, filler) -> None:
    """Unchecked, that part would turn 0 into a mark and 1 into a dispute. Marked and unmarked nodes have to answer alike."""

    def probes(sender, receiver, message):
        if not isinstance(message, MarkBoxes):
            return message
        own = seal(decided.table.peers[receiver], encode(shifted(decided, decided.parts_of(receiver)[sender])))
        return structs.replace(message, boxes=(own, decided.boxes_of(receiver)[sender - 1], *filler))

    round = await decided.question.played(probes)
    answers = [
        {(one.message.parts, one.message.disputed) for one in round.of_kind(MarkAnswer) if one.sender == node} for node in NODES
    ]
    assert round.of_kind(MarkBoxes)
    assert answers == [{((), True)} if filler else set()] * len(NODES)
    assert not round.given_keys()
