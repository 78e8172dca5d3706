"""Multiplies vectors that the dealers share by joint bits, and leaves the products shared.

A *joint bit* is the exclusive or of one bit of each dealer. A value is *shared* when each dealer has a term, and the terms add up
to it. With P = 0 at first, each dealer in turn replaces P by P + t (V - 2 P), t being its own bit: that swaps 0 and V where t is
1. So in the end P is the joint bit times V. In a turn, every other dealer has a term of V - 2 P, and one oblivious transfer
shares t times that term (Gilboa 1999).

Where a key holds only the lower 32 bits of a product, the dealers compute modulo 2^32.
"""

from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

import numpy as np
import numpy.typing as npt

from veil.secrecy.fhe.decryption.threshold import FIELD, VALUE_BYTES
from veil.secrecy.fhe.joint.draws import Bits
from veil.secrecy.fhe.joint.transfers import TransferChooser, TransferHolder

T = TypeVar("T")

Exchange = Generator[dict[int, bytes], Mapping[int, bytes], T]
"""In each step an exchange yields its messages by receiver, and receives its own messages by sender."""

Terms = npt.NDArray[Any]
"""One dealer's terms of shared values: unsigned words, which wrap, or Python's integers for the committee's field."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JointProduct:
    """Asks for the joint bit at each of ``places`` times a vector of ``width`` numbers."""

    name: bytes
    places: slice
    width: int = 1
    number_bytes: int = 8
    """4 and 8 stand for numbers modulo 2^32 and 2^64, VALUE_BYTES for the committee's field."""

    @property
    def shape(self) -> tuple[int, int]:
        return self.places.stop - self.places.start, self.width

    @property
    def size_bytes(self) -> int:
        """Returns how much each dealer sends to the dealer whose turn it is."""
        return self.shape[0] * self.width * self.number_bytes

    @property
    def dtype(self) -> np.dtype[Any]:
        return np.dtype(object if self.number_bytes == VALUE_BYTES else f"<u{self.number_bytes}")

    def read(self, data: bytes) -> Terms:
        """Returns the numbers in ``size_bytes`` bytes. Any bytes are numbers."""
        if self.number_bytes != VALUE_BYTES:
            return np.frombuffer(data, self.dtype).reshape(self.shape)
        numbers = [int.from_bytes(data[start : start + VALUE_BYTES], "little") for start in range(0, len(data), VALUE_BYTES)]
        return np.array(numbers, dtype=object).reshape(self.shape)

    def write(self, terms: Terms) -> bytes:
        if self.number_bytes != VALUE_BYTES:
            return terms.tobytes()
        return b"".join((number % FIELD).to_bytes(VALUE_BYTES, "little") for number in terms.flat)


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class DealerLinks:
    """Holds one dealer's bits, and its two sides of the transfers with each other dealer."""

    dealer: int
    bits: Bits
    choosing: Mapping[int, TransferChooser]
    holding: Mapping[int, TransferHolder]


def multiply(links: DealerLinks, asked: Sequence[tuple[JointProduct, Terms]]) -> Exchange[list[Terms]]:
    """Returns this dealer's terms of each product, given its terms of the vectors. Takes one step for each dealer."""
    results = [np.zeros(product.shape, product.dtype) for product, _ in asked]
    for turn in range(len(links.holding) + 1):
        # This generator's variables live until the last turn, so no message is stored in one: five dealers in one process would
        # keep a gigabyte.
        if turn == links.dealer:
            _choose(links, asked, results, (yield {}))
        else:
            yield {turn: _offer(links.holding[turn], asked, results)}
    return results


def _offer(holder: TransferHolder, asked: Sequence[tuple[JointProduct, Terms]], results: list[Terms]) -> bytes:
    """Returns the message for the dealer whose turn it is, and updates this dealer's terms in ``results``."""
    pieces = []
    for (product, vectors), terms in zip(asked, results, strict=True):
        zero, one = map(product.read, holder.pads(product.name, product.places, product.width * product.number_bytes))
        pieces.append(product.write(vectors - 2 * terms + zero - one))
        terms -= zero
    return b"".join(pieces)


def _choose(
    links: DealerLinks, asked: Sequence[tuple[JointProduct, Terms]], results: list[Terms], received: Mapping[int, bytes]
) -> None:
    """Takes this dealer's own turn, and updates its terms in ``results``."""
    start = 0
    for (product, vectors), terms in zip(asked, results, strict=True):
        sent = {other: message[start : start + product.size_bytes] for other, message in received.items()}
        terms += _chosen(links, product, vectors - 2 * terms, sent)
        start += product.size_bytes


def _chosen(links: DealerLinks, product: JointProduct, own: Terms, sent: Mapping[int, bytes]) -> Terms:
    """Returns the chooser's terms of its bits times V - 2 P, of which it has the terms ``own``.

    A holder sends its term + zero - one, and keeps -zero. A bit of 0 selects the pad zero, and a bit of 1 the pad one and what
    was sent: so the two have terms of 0, or of the holder's term.
    """
    total: Terms = sum(map(product.read, sent.values()), own) * links.bits[product.places, None].astype(product.dtype)
    for chooser in links.choosing.values():
        total += product.read(chooser.pads(product.name, product.places, product.width * product.number_bytes))
    return total
