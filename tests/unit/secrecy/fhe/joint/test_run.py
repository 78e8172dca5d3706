"""A run makes ordinary keys of secrets that no dealer has, and can be played again from its seeds."""

import hashlib
import itertools
import math
from functools import cache

import numpy as np
import pytest
from nacl.public import SealedBox

from tests.unit.secrecy.fhe.joint.small import (
    DEVIATION,
    DIMENSIONS,
    LAYOUT,
    MEMBERS,
    SWITCH_DEVIATION,
    Played,
    played,
    small_terms,
)
from veil.base.types import Secret
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe import values
from veil.secrecy.fhe.decryption import keyshare
from veil.secrecy.fhe.decryption.keyshare import KeyShare
from veil.secrecy.fhe.decryption.threshold import FIELD, weight
from veil.secrecy.fhe.encryption import ring
from veil.secrecy.fhe.encryption.publickey import SQUARE_SHIFTS, PublicKey
from veil.secrecy.fhe.evaluation.masks import SEED_BYTES, masks_of
from veil.secrecy.fhe.joint.parts import JointKeys, add_up
from veil.secrecy.fhe.joint.run import DealerRun, MessageInvalid, check_message, play

DEALERS = [2, pytest.param(5, marks=pytest.mark.long(in_ci=True))]


@cache
def made(dealers: int) -> tuple[Played, JointKeys]:
    run = played(small_terms(dealers))
    return run, add_up(run.terms, run.parts)


def size_of(errors: ring.Polynomial, deviation: float) -> float:
    """Returns the root mean square of ``errors``, in deviations."""
    return math.sqrt(np.mean(errors.view(np.int64).astype(float) ** 2)) / (deviation * 2.0**64)


def ciphertexts(payload: bytes, count: int, mask_words: int) -> tuple[ring.Polynomial, ring.Polynomial]:
    ((_, masks),) = masks_of(payload, count, mask_words=mask_words, together=count)
    return masks, np.frombuffer(payload, "<u8", offset=SEED_BYTES).reshape(count, -1)


def joined(shares: list[KeyShare]) -> list[int]:
    members = [share.member for share in shares]
    weights = [weight(member, members) for member in members]
    return [sum(map(int.__mul__, weights, column)) % FIELD for column in zip(*(share.values for share in shares), strict=True)]


def pieces_of(keys: JointKeys, member: int) -> list[Secret]:
    return [Secret(SealedBox(MEMBERS[member - 1]).decrypt(box)) for box in keys.boxes[member - 1]]


@pytest.mark.parametrize("dealers", DEALERS)
@pytest.mark.simulation
def test_the_secret_is_bits_and_each_dealers_terms_are_whole_words(dealers: int) -> None:
    run, _ = made(dealers)
    assert set(run.secret(0).tolist()) == {0, 1}
    assert 0.45 < run.secret(0).mean() < 0.55
    for terms in run.terms_of(0):
        assert 0.45 < (terms >> np.uint64(63)).mean() < 0.55
        assert 0.45 < (terms & np.uint64(1) == run.secret(0)).mean() < 0.55


@pytest.mark.parametrize("changed", range(3))
@pytest.mark.long
def test_one_dealers_seed_changes_half_of_all_joint_bits(changed: int) -> None:
    """So the others together know neither the secret nor the noise."""
    before, _ = made(3)
    after = played(before.terms, [b"other" if dealer == changed else b"seed" for dealer in range(3)])
    for place in (0, len(DIMENSIONS), len(DIMENSIONS) + 1):
        assert 0.45 < (before.secret(place) == after.secret(place)).mean() < 0.55


@pytest.mark.parametrize("dealers", DEALERS)
@pytest.mark.long
def test_the_public_key_has_one_dealers_noise_and_its_square_that_of_all(dealers: int) -> None:
    run, keys = made(dealers)
    key, secret = PublicKey.from_bytes(keys.public_key), run.secret(0).view(np.int64)
    assert (key.epoch, key.deviation) == (7, pytest.approx(DEVIATION))
    assert size_of(key.b - ring.negacyclic_product(key.a, secret), DEVIATION) == pytest.approx(1, abs=0.05)
    assert key.square is not None
    square = ring.negacyclic_product((2 * secret - 1).view(np.uint64), 2 * secret - 1)
    for body, mask, shift in zip(key.square, key.square_masks, SQUARE_SHIFTS, strict=True):
        errors = body - ring.negacyclic_product(mask, secret) - (square << np.uint64(shift))
        assert size_of(errors, DEVIATION) == pytest.approx(math.sqrt(dealers), rel=0.05)


@pytest.mark.parametrize("dealers", DEALERS)
def test_the_key_switch_has_one_dealers_noise(dealers: int) -> None:
    run, keys = made(dealers)
    masks, bodies = ciphertexts(values.payloads(keys.evaluation_keys)[2], 5 * DIMENSIONS[2], DIMENSIONS[1])
    messages = run.secret(2)[:, None] << np.array([49, 52, 55, 58, 61], np.uint64)
    assert size_of(bodies.ravel() - masks @ run.secret(1) - messages.ravel(), SWITCH_DEVIATION) == pytest.approx(1, abs=0.12)


@pytest.mark.parametrize("dealers", DEALERS)
@pytest.mark.parametrize(("number", "shifts"), [(0, [41]), (1, [28, 37, 46, 55])])
def test_a_bootstrapping_key_has_each_dealers_noise(dealers: int, number: int, shifts: list[int]) -> None:
    run, keys = made(dealers)
    layout = LAYOUT.bootstrapping[number]
    secret = run.secret(layout.under).reshape(layout.polynomials, -1)
    rows = [*(-secret), np.eye(1, secret.shape[1], dtype=np.uint64)[0]]
    messages = [(bit * row) << np.uint64(shift) for bit, shift, row in itertools.product(run.secret(1), shifts, rows)]
    masks, bodies = ciphertexts(values.payloads(keys.evaluation_keys)[number], len(messages), secret.size)
    masked = [ring.sum_of_products(ring.spectra(mask.reshape(secret.shape)), secret.view(np.int64)) for mask in masks]
    assert size_of(bodies - np.stack(masked) - np.stack(messages), DEVIATION) == pytest.approx(math.sqrt(dealers), rel=0.05)


def test_no_two_products_have_the_same_pads() -> None:
    """The difference of two messages under one pad would show the holder's terms."""
    names = [product.name for product in (*small_terms(2).numbers, *small_terms(2).products)]
    assert len(set(names)) == len(names) == 5


def test_no_two_keys_or_runs_have_the_same_masks() -> None:
    seeds = [small_terms(2, context).mask_seed(key)[:SEED_BYTES] for context in (b"one", b"two") for key in range(4)]
    assert len(set(seeds)) == len(seeds)


@pytest.mark.parametrize("dealers", DEALERS)
def test_any_threshold_of_members_has_the_secret_in_its_boxes_and_one_member_has_not(dealers: int) -> None:
    run, keys = made(dealers)
    name = PublicKey.from_bytes(keys.public_key).name
    shares = [keyshare.from_pieces(name, member, 3, 2, pieces_of(keys, member)) for member in (1, 2, 3)]
    for one, other in itertools.combinations(shares, 2):
        assert joined([one, other]) == run.secret(0).tolist()
        assert one.pairwise[other.member] == other.pairwise[one.member]
    assert len({seed for share in shares for seed in share.pairwise.values()}) == 3
    assert min(shares[0].values) > 1 << 64


@pytest.mark.long(in_ci=True)
def test_every_dealer_has_a_say_in_the_seed_of_two_members() -> None:
    _, keys = made(3)
    name, pieces = PublicKey.from_bytes(keys.public_key).name, pieces_of(keys, 1)
    some = [pieces, *map(list, itertools.combinations(pieces, 2))]
    assert len({keyshare.from_pieces(name, 1, 3, 2, chosen).pairwise[2] for chosen in some}) == len(some)


def test_a_piece_for_another_member_is_refused() -> None:
    _, keys = made(2)
    with pytest.raises(CiphertextInvalid, match="not all of this member's share"):
        keyshare.from_pieces(PublicKey.from_bytes(keys.public_key).name, 1, 3, 2, [pieces_of(keys, 1)[0], pieces_of(keys, 2)[1]])


@pytest.mark.parametrize("dealers", DEALERS)
def test_all_dealers_together_are_a_committee(dealers: int) -> None:
    run, keys = made(dealers)
    assert joined([KeyShare.from_secret(one.share(keys.public_key)) for one in run.runs]) == run.secret(0).tolist()


@pytest.mark.parametrize("dealers", DEALERS)
def test_sizes_are_as_the_terms_state(dealers: int) -> None:
    run, _ = made(dealers)
    assert len(run.sent) == run.terms.steps
    for step, sender, receiver in itertools.product(range(run.terms.steps), range(dealers), range(dealers)):
        assert len(run.sent[step][sender].get(receiver, b"")) == run.terms.message_bytes(step, sender, receiver)
    assert {len(part) for part in run.parts} == {run.terms.part_bytes}


def test_a_run_gives_the_same_bytes_on_every_machine() -> None:
    """Dealers replay each other's runs: one that computes other bytes is named as a cheat."""
    run, _ = made(2)
    written = [messages[receiver] for step in run.sent for messages in step for receiver in sorted(messages)] + run.parts
    assert hashlib.sha256(b"".join(written)).hexdigest() == "4491ff432f2f566e8b05dc28aa2584db975e1853b116d4fe84bfea54167a0dbf"


@pytest.mark.long(in_ci=True)
def test_the_same_seed_gives_other_secrets_in_another_run() -> None:
    assert 0.45 < (played(small_terms(2, b"another")).secret(0) == made(2)[0].secret(0)).mean() < 0.55


@pytest.mark.parametrize("step", range(small_terms(2).steps))
def test_a_message_of_another_size_names_its_sender(step: int) -> None:
    run, _ = made(2)
    sent = run.sent[step][1].get(0, b"")
    check_message(run.terms, step, 1, 0, sent)
    for wrong in {sent + b"\0", sent[:-1], b""} - {sent}:
        with pytest.raises(MessageInvalid, match="bytes, not") as raised:
            check_message(run.terms, step, 1, 0, wrong)
        assert raised.value.dealer == 1


@pytest.mark.parametrize("step", [0, 1])
@pytest.mark.long(in_ci=True)
def test_a_point_outside_the_group_names_its_sender_and_leaves_the_run_as_it_was(step: int) -> None:
    before, _ = made(3)
    runs = [DealerRun(before.terms, dealer, b"seed") for dealer in range(3)]
    sent = next(itertools.islice(play(runs), step, None))
    with pytest.raises(MessageInvalid, match="not in the group") as raised:
        runs[0].receive(step, {1: sent[1][0], 2: sent[2][0][:-32] + bytes(32)})
    assert raised.value.dealer == 2
    runs[0].receive(step, {1: sent[1][0], 2: sent[2][0]})
    assert runs[0].send(step + 1) == before.sent[step + 1][0]


def test_parts_that_are_missing_or_cut_are_refused() -> None:
    run, _ = made(2)
    with pytest.raises(CiphertextInvalid, match="1 parts of 2"):
        add_up(run.terms, run.parts[:1])
    with pytest.raises(CiphertextInvalid, match="a dealer's part of"):
        add_up(run.terms, [run.parts[0], run.parts[1][:-1]])
