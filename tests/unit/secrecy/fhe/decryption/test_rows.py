"""Partials of single rows open those rows without the result, name liars, and tell nothing of other rows."""

import hashlib
import itertools
from collections.abc import Sequence

import pytest

from tests.unit.secrecy.fhe.committee import BITS, COMBINER, DECRYPTORS, KEY, KEY_SHARES, THRESHOLD, partials, result
from veil.errors import CiphertextInvalid, DecryptionDisputed, FheUnavailable, PartialInvalid
from veil.secrecy.fhe.decryption import masking, threshold
from veil.secrecy.fhe.decryption import partials as wire
from veil.secrecy.fhe.decryption.quorum import Subset
from veil.secrecy.fhe.encryption import vectors
from veil.secrecy.fhe.ports import Opened

RESULT = result(BITS)
DIGEST = hashlib.sha256(RESULT).digest()
THREE, FOUR, FIVE = (1, 2, 3), (1, 2, 3, 4), (1, 2, 3, 4, 5)


def of_rows(rows: Sequence[int], quorum: Subset, opened: bytes = RESULT) -> dict[int, bytes]:
    return {member: DECRYPTORS[member].partials(opened, quorum, [rows])[0] for member in quorum}


def parts(member: int, rows: Sequence[int], quorum: Subset, opened: bytes = RESULT) -> dict[Subset, list[int]]:
    (data,) = DECRYPTORS[member].partials(opened, quorum, [rows])
    return wire.unpack_rows(data, quorum, THRESHOLD, member, len(rows)).parts


def turned_to_one(member: int, row: int, quorum: Subset) -> bytes:
    """The best lie: every subset with ``member`` opens a well-formed 1 where the row holds 0."""
    honest = parts(member, range(len(BITS)), quorum)
    shifted = {subset: [(value - threshold.BIT) % threshold.FIELD for value in values] for subset, values in honest.items()}
    return wire.pack_rows(DIGEST, [row], quorum, member, shifted)


@pytest.mark.parametrize("size", [3, 4, 5])
def test_every_quorum_opens_each_group_without_the_result(size: int) -> None:
    groups = [(-1,), (0, -1), (1, -1), (3, 2, 0)]
    for quorum in itertools.combinations(FIVE, size):
        made = {member: DECRYPTORS[member].partials(RESULT, quorum[::-1], groups) for member in quorum}
        for place, group in enumerate(groups):
            found = COMBINER.open_rows(quorum, {member: made[member][place] for member in quorum}, len(group))
            assert found == Opened([BITS[row] for row in group], checked=size > THRESHOLD, liars=())


def test_the_threshold_opens_unchecked_and_fewer_do_not() -> None:
    given = of_rows([0], FIVE)
    assert COMBINER.open_rows(FIVE, {member: given[member] for member in (2, 4, 5)}, 1) == Opened([1], checked=False, liars=())
    with pytest.raises(FheUnavailable, match=r"\[1, 3, 5\]"):
        COMBINER.open_rows(FIVE, {member: given[member] for member in (2, 4)}, 1)


@pytest.mark.parametrize("liar", FOUR)
def test_one_more_member_notices_a_lie_and_two_name_the_liar(liar: int) -> None:
    with pytest.raises(DecryptionDisputed, match="contradict"):
        COMBINER.open_rows(FOUR, of_rows([1], FOUR) | {liar: turned_to_one(liar, 1, FOUR)}, 1)
    found = COMBINER.open_rows(FIVE, of_rows([1], FIVE) | {liar: turned_to_one(liar, 1, FIVE)}, 1)
    assert found == Opened([0], checked=True, liars=(liar,))


def test_a_lie_among_only_the_threshold_is_reported_as_unchecked() -> None:
    found = COMBINER.open_rows(THREE, of_rows([1], THREE) | {2: turned_to_one(2, 1, THREE)}, 1)
    assert found == Opened([1], checked=False, liars=())


def test_a_partial_of_another_row_or_result_is_a_wrong_one() -> None:
    for rows, opened in [([0], RESULT), ([2], RESULT), ([1], result(BITS))]:
        for quorum in (THREE, FOUR):
            with pytest.raises(DecryptionDisputed):
                COMBINER.open_rows(quorum, of_rows([1], quorum) | {2: of_rows(rows, quorum, opened)[2]}, 1)
        found = COMBINER.open_rows(FIVE, of_rows([1], FIVE) | {2: of_rows(rows, FIVE, opened)[2]}, 1)
        assert found == Opened([0], checked=True, liars=(2,))


def test_malformed_partials_name_their_member() -> None:
    good = of_rows([0, -1], FOUR)
    too_large = good[1][:-32] + b"\xff" * 16 + good[1][-16:]
    whole = DECRYPTORS[1].partial(result([1, 0]), FOUR)
    others = (good[2], of_rows([0], FOUR)[1], of_rows([0, -1], (1, 2, 3, 5))[1], whole, whole + good[1][-16:])
    for data in (b"", good[1][:-1], good[1] + bytes(16), b"XXXX" + good[1][4:], too_large, *others):
        with pytest.raises(PartialInvalid) as refused:
            COMBINER.open_rows(FOUR, good | {1: data}, 2)
        assert refused.value.member == 1


@pytest.mark.parametrize("group", [[], [5], [-2], [0] * 6])
def test_rows_that_the_result_does_not_have_are_refused(group: list[int]) -> None:
    with pytest.raises(CiphertextInvalid, match="not rows"):
        DECRYPTORS[1].partials(RESULT, THREE, [[0], group])


def test_results_and_quorums_of_others_are_refused() -> None:
    for opened, quorum in [(RESULT[:-1], THREE), (RESULT, (2, 3, 4)), (RESULT, (1, 2)), (RESULT, (1, 2, 6))]:
        with pytest.raises(CiphertextInvalid):
            DECRYPTORS[1].partials(opened, quorum, [[0]])


def test_a_row_has_the_same_part_whichever_group_and_quorum_asks() -> None:
    """Every candidate gets the last row. With other floods for each, candidates could average them away together."""
    last = parts(2, [-1], THREE)[THREE]
    for quorum in (THREE, FOUR, FIVE):
        assert all(parts(2, [own, -1], quorum)[THREE][1:] == last for own in range(len(BITS)))
    assert of_rows([-1], FOUR) == of_rows([len(BITS) - 1], FOUR)


def test_a_row_has_the_floods_that_it_has_in_the_whole_result() -> None:
    bodies = vectors.open_result(RESULT, KEY.name)[:, -1].tolist()
    whole = wire.unpack(partials(RESULT, FIVE)[2], DIGEST, FIVE, THRESHOLD, 2, len(BITS))
    for row, body in enumerate(bodies):
        for subset, (value,) in parts(2, [row], FIVE).items():
            assert (value + threshold.weight(2, subset) * body) % threshold.FIELD == whole[subset][row]


def test_the_parts_of_one_row_and_all_but_one_share_open_no_other_row() -> None:
    """Members 1 and 2 pool their shares, have the result, and get member 3's part of row 0. They put it in place of the missing
    part of every other row, corrected by all that they can compute: the body and member 3's shares of zero."""
    bits = [0, 1] * 80
    opened = result(bits)
    digest, every = hashlib.sha256(opened).digest(), range(len(bits))
    bodies = vectors.open_result(opened, KEY.name)[:, -1].tolist()
    seeds = {share.member: share.pairwise[3] for share in KEY_SHARES[:2]}
    zeros = masking.zero_shares(seeds, digest, 3, THREE, len(bits))
    public = [zero - threshold.weight(3, THREE) * body for zero, body in zip(zeros, bodies, strict=True)]
    pooled = [parts(member, every, THREE, opened)[THREE] for member in (1, 2)]
    (known,) = parts(3, [0], THREE, opened)[THREE]

    guesses = [threshold.open_folded([[pooled[0][row]], [pooled[1][row]], [known - public[0] + public[row]]]) for row in every]

    assert guesses[0] == [bits[0]]
    right = sum(guess == [bit] for guess, bit in zip(guesses, bits, strict=True))
    assert right < len(bits) * 0.55  # a quarter by chance, give or take 0.035
    assert threshold.open_folded([*pooled, parts(3, every, THREE, opened)[THREE]]) == bits


def test_a_partial_has_the_size_of_its_group_whatever_the_result() -> None:
    small, large = of_rows([0, -1], FOUR)[1], of_rows([0, -1], FOUR, result([1] * 65))[1]
    assert len(small) == len(large) < 3 * 3 * threshold.VALUE_BYTES
