"""Calls in words, and calls as people write them."""

import random

import pytest

from tests.seeds import SEED
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.governance.call_text import CALL_MAX_BYTES, NESTING_MAX, decode_exactly, described, effect, written_call
from veil.cluster.chain.records import role_id
from veil.errors import Untrusted

WHO = "0x" + "22" * 20


def test_a_call_is_written_as_it_is_described() -> None:
    assert written_call(f"grantRole(REQUESTER, {WHO})") == calldata("grantRole", role_id("REQUESTER"), WHO)
    assert written_call("setRestricted(true)") == calldata("setRestricted", True)
    assert written_call(" unpause() ") == calldata("unpause") == written_call("0x" + calldata("unpause").hex())


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("unpause", "write a call as"),
        ("", "write a call as"),
        ("0x0", "write a call as"),
        ("unpause(1)", "no function unpause of 1 values"),
        ("fly()", "no function fly"),
        ("setRestricted(yes)", "'yes' is not a valid bool"),
        ("setDownSigners(-1)", "'-1' is not a valid uint8"),
        (f"grantRole({WHO}, {WHO})", "is not a valid bytes32"),
    ],
)
def test_what_is_no_call_is_refused(text: str, said: str) -> None:
    with pytest.raises(ValueError, match=said):
        written_call(text)


def test_bytes_that_are_no_call_are_told_all_the_same() -> None:
    """What a timelock is to do is written by strangers: nothing that they schedule hides the rest."""
    print(f"SEED={SEED}")
    bits = random.Random(SEED)
    calls = [
        calldata("grantRole", bytes(32), WHO),
        calldata("upgradeToAndCall", WHO, b"x" * 40),
        calldata("setNodeStatus", bytes(32), 2),
    ]
    for _ in range(2000):
        data = bytearray(bits.choice(calls))
        for _ in range(bits.randrange(4)):
            data[bits.randrange(4, len(data))] = bits.randrange(256)
        cut = bytes(data[: bits.randrange(len(data) + 1)])
        assert effect(cut)
        assert described(cut)


def batch(*payloads: bytes) -> bytes:
    return calldata("executeBatch", [], [], list(payloads), bytes(32), bytes(32), artifact="TimelockController")


def aliased_batch(payload: bytes, count: int) -> bytes:
    """Returns a batch whose ``count`` payloads are the same bytes."""
    words = (160, 160, 192, 0, 0, 0, count, *[32 * count] * count, len(payload))
    return batch()[:4] + b"".join(word.to_bytes(32) for word in words) + payload + bytes(-len(payload) % 32)


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (aliased_batch(aliased_batch(b"x", 2), 2), "none of its arguments"),
        (aliased_batch(b"x" * 30_000, 1000), "cannot be decoded"),
        (batch(b"x" * CALL_MAX_BYTES), "CALL_MAX_BYTES"),
    ],
    ids=["shared bytes", "a list longer than its data", "too long"],
)
def test_a_call_that_could_grow_gets_no_words_for_those_inside_it(data: bytes, problem: str) -> None:
    with pytest.raises(Untrusted, match=problem):
        decode_exactly(data, "TimelockController")
    assert effect(data) == described(data)
    assert described(data).count("payloads") <= 1
    assert "UNREADABLE" in described(data) or "WARNING" in described(data)


@pytest.mark.parametrize("padding", [1, CALL_MAX_BYTES])
@pytest.mark.parametrize(
    "data", [calldata("grantRole", bytes(32), WHO), calldata("upgradeToAndCall", WHO, b"")], ids=["role", "code"]
)
def test_bytes_after_the_arguments_hide_no_scheduled_change(data: bytes, padding: int) -> None:
    for words in (effect, described):
        assert words(data + bytes(padding)) == f"{words(data)} (WARNING: with bytes that are none of its arguments)"


def test_calls_inside_calls_are_described_to_a_depth() -> None:
    data = calldata("unpause")
    for _ in range(NESTING_MAX):
        data = batch(data)
    assert "unpause()" in described(data)
    assert "NESTING_MAX" in described(batch(data))


def test_an_upgrade_with_a_spare_byte_still_names_its_migration() -> None:
    assert "then grantRole(…)" in effect(calldata("upgradeToAndCall", WHO, calldata("grantRole", bytes(32), WHO)) + b"\0")
