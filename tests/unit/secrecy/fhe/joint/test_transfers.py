"""A chooser gets the pad that its bit selects, and not the other."""

import numpy as np
import pytest
from nacl import bindings as curve

from veil.secrecy.fhe.joint.draws import Draws, derived
from veil.secrecy.fhe.joint.transfers import ANSWER_BYTES, TransferChooser, TransferHolder, are_points, columns_bytes

COUNT = 301
BITS = Draws(derived(b"bits")).bits(COUNT)
ALL = slice(0, COUNT)


def connected(name: bytes = b"pair") -> tuple[TransferChooser, TransferHolder, bytes]:
    chooser = TransferChooser(name, Draws(derived(b"chooser")), BITS)
    holder = TransferHolder(name, Draws(derived(b"holder")), COUNT, chooser.point)
    columns = chooser.extend(holder.answer)
    holder.extend(columns)
    return chooser, holder, columns


def rows(pads: bytes, size: int) -> list[bytes]:
    return [pads[start : start + size] for start in range(0, len(pads), size)]


@pytest.mark.parametrize("size", [8, 32, 33, 4096])
def test_the_chooser_has_the_pad_of_its_bit_and_all_pads_differ(size: int) -> None:
    chooser, holder, _ = connected()
    both = [rows(pads, size) for pads in holder.pads(b"use", ALL, size)]
    assert rows(chooser.pads(b"use", ALL, size), size) == [both[bit][place] for place, bit in enumerate(BITS)]
    assert len({*both[0], *both[1]}) == 2 * COUNT


def test_the_two_pads_of_a_bit_have_no_common_difference() -> None:
    """Before hashing they differ by the holder's secret, which would give the chooser every second pad."""
    zero, one = (np.frombuffer(pads, "<u8") for pads in connected()[1].pads(b"use", ALL, 8))
    assert len(set((zero ^ one).tolist())) == COUNT


@pytest.mark.long(in_ci=True)
def test_no_pad_serves_two_purposes_or_two_pairs() -> None:
    pads = [connected(name)[0].pads(use, ALL, 8) for name in (b"pair", b"other") for use in (b"use", b"other")]
    assert len({row for one in pads for row in rows(one, 8)}) == 4 * COUNT


def test_no_column_shows_the_choosers_bits() -> None:
    _, holder, columns = connected()
    assert (len(holder.answer), len(columns)) == (ANSWER_BYTES, columns_bytes(COUNT))
    sent = np.unpackbits(np.frombuffer(columns, np.uint8).reshape(128, -1), axis=1)[:, :COUNT]
    assert np.abs((sent == BITS).mean(axis=1) - 0.5).max() < 0.15


def test_only_points_of_prime_order_are_taken() -> None:
    good = connected()[0].point
    of_order_two = (2**255 - 20).to_bytes(32, "little")
    neutral = (1).to_bytes(32, "little")
    assert are_points(good + good)
    for bad in (of_order_two, neutral, curve.crypto_core_ed25519_add(good, of_order_two), b"\xff" * 32):
        assert not are_points(good + bad)
