"""States what one run makes: which joint bits and products it needs, and how large each message is.

A run has CONNECTING_STEPS steps that set up the oblivious transfers. Then each dealer has a turn to make shared numbers of the
joint bits, and another to multiply the secrets with each other.
"""

import itertools
import math
from dataclasses import dataclass
from functools import cached_property

from nacl.bindings import crypto_box_SEALBYTES

from veil.secrecy.fhe.decryption.keyshare import share_bytes
from veil.secrecy.fhe.decryption.threshold import VALUE_BYTES
from veil.secrecy.fhe.encryption.publickey import SQUARE_SHIFTS
from veil.secrecy.fhe.joint import noise, transfers
from veil.secrecy.fhe.joint.draws import derived
from veil.secrecy.fhe.joint.layout import KeyLayout
from veil.secrecy.fhe.joint.products import JointProduct

CONNECTING_STEPS = 3
POINT_STEPS = (0, 1)
"""Messages of these steps are points of a curve. In all other steps, any bytes of the right size are a message."""


@dataclass(frozen=True, kw_only=True)
class RunTerms:
    """Holds what all dealers of a run have agreed on."""

    layout: KeyLayout
    epoch: int
    dealers: int
    sealing_keys: tuple[bytes, ...]
    """Each member of the committee has a public key of X25519 here, to which its share is sealed."""
    threshold: int
    context: bytes
    """Identifies this run. It covers every dealer's commitment to its seed, so that no dealer chooses masks or draws."""

    @property
    def steps(self) -> int:
        return CONNECTING_STEPS + 2 * self.dealers

    def message_bytes(self, step: int, sender: int, receiver: int) -> int:
        """Returns the exact size of a message, or 0 where there is none."""
        if sender == receiver:
            return 0
        if step < CONNECTING_STEPS:
            return (transfers.POINT_BYTES, transfers.ANSWER_BYTES, transfers.columns_bytes(self.bits))[step]
        phase, turn = divmod(step - CONNECTING_STEPS, self.dealers)
        return sum(product.size_bytes for product in (self.numbers, self.products)[phase]) if receiver == turn else 0

    @cached_property
    def places(self) -> tuple[slice, ...]:
        """Returns where the joint bits are: of each secret, then of the public key's noise, then of each key switch's noise."""
        layout = self.layout
        errors = [layout.dimensions[layout.inputs], *(math.prod(layout.bodies(key)) for key in layout.switching)]
        ends = itertools.accumulate([*layout.dimensions, *(noise.BITS * count for count in errors)], initial=0)
        return tuple(itertools.starmap(slice, itertools.pairwise(ends)))

    @property
    def bits(self) -> int:
        """Counts the joint bits."""
        count: int = self.places[-1].stop
        return count

    @property
    def numbers(self) -> tuple[JointProduct, ...]:
        """Returns the products with 1: of all joint bits modulo 2^64, and of the outputs' secret in the committee's field."""
        return (
            JointProduct(name=b"words", places=slice(0, self.bits)),
            JointProduct(name=b"field", places=self.places[self.layout.outputs], number_bytes=VALUE_BYTES),
        )

    @property
    def products(self) -> tuple[JointProduct, ...]:
        """Returns the products with a secret: for the square of the inputs' secret, then for each bootstrapping key."""
        layout = self.layout
        factors = [
            (layout.inputs, layout.inputs, SQUARE_SHIFTS),
            *((key.of, key.under, key.shifts) for key in layout.bootstrapping),
        ]
        return tuple(
            JointProduct(
                name=b"product %d" % number,
                places=self.places[bits],
                width=layout.dimensions[vector],
                number_bytes=4 if min(shifts) >= 32 else 8,  # a shift drops the higher bits
            )
            for number, (bits, vector, shifts) in enumerate(factors)
        )

    @property
    def body_words(self) -> tuple[int, ...]:
        """Returns the sizes of the bodies in a part: of the public key with its square, then of each evaluation key."""
        layout = self.layout
        evaluation = (math.prod(layout.bodies(key)) for key in (*layout.bootstrapping, *layout.switching))
        return ((1 + len(SQUARE_SHIFTS)) * layout.dimensions[layout.inputs], *evaluation)

    @property
    def box_bytes(self) -> int:
        size: int = share_bytes(len(self.sealing_keys)) + crypto_box_SEALBYTES
        return size

    @property
    def part_bytes(self) -> int:
        """Returns the size of a dealer's part: its terms of all bodies, then a box for each member."""
        return 8 * sum(self.body_words) + len(self.sealing_keys) * self.box_bytes

    def mask_seed(self, key: int) -> bytes:
        """Returns the public seed of the masks of a key, which is numbered as in ``body_words``."""
        return derived(self.context, b"masks %d" % key)
