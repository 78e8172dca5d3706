"""Decides which keys validate after a block, from what the registry says at that block."""

from collections.abc import Iterable

import msgspec

from veil.cluster.members_chain.rules.genesis import ValidatorBars

POWER = 10
"""Each validator's voting power. With 1, CometBFT would round one of four up to a third, and skip its fast catching up."""

TAKES_BLOCKS = 2
"""CometBFT's validators change this many blocks after the block that names them."""


class ChainMembership(msgspec.Struct, frozen=True):
    """Lists the validators, the keys that never validate again, the peers that may connect, and the accounts that get gas.

    Each list is sorted.
    """

    validators: tuple[bytes, ...]
    removed: tuple[bytes, ...] = ()
    peers: tuple[bytes, ...] = ()
    accounts: tuple[bytes, ...] = ()
    bars: ValidatorBars = ValidatorBars()
    """The organisations and witnesses that are barred from validating with any key; ``removed`` bars single keys."""

    def following(self, registry: "ChainMembership", lost: Iterable[bytes], bars: ValidatorBars) -> "ChainMembership":
        """Returns the next membership, from the one that the ``registry`` has after a block.

        ``lost`` has the validators' keys that the block removes for good, and ``bars`` replaces the present bars. A chain without
        validators could never make another block, so the list never becomes empty.
        """
        removed = {*self.removed, *lost}
        validators = set(registry.validators) - removed
        if not validators:  # the registry names no usable key, so the present ones stay
            validators = set(self.validators) - removed
        if not validators:  # all of those are removed too
            validators = set(self.validators)
        return ChainMembership(_sorted(validators), _sorted(removed), _sorted(registry.peers), _sorted(registry.accounts), bars)

    def powers_since(self, before: "ChainMembership") -> list[tuple[bytes, int]]:
        """Returns the validators that came or went, each with its new power."""
        return [(key, POWER if key in self.validators else 0) for key in sorted({*self.validators} ^ {*before.validators})]


def _sorted(keys: Iterable[bytes]) -> tuple[bytes, ...]:
    return tuple(sorted(set(keys)))


def quorum(validators: int) -> int:
    """Returns how many validators have to sign a block."""
    return 2 * validators // 3 + 1
