"""Decides which keys validate after a block, from what the registry says at that block."""

from collections.abc import Iterable

import msgspec

from veil.cluster.members_chain.rules.announcements import keys_in, without_keys
from veil.cluster.members_chain.rules.genesis import ValidatorBars, ValidatorMachine
from veil.cluster.members_chain.rules.power import powers_of

TAKES_BLOCKS = 2
"""CometBFT's validators change this many blocks after the block that names them."""


class ChainMembership(msgspec.Struct, frozen=True):
    """Lists the validators, the keys that never validate again, the peers that may connect, and the accounts that get gas.

    Each of these lists is sorted.
    """

    validators: tuple[bytes, ...]
    removed: tuple[bytes, ...] = ()
    peers: tuple[bytes, ...] = ()
    accounts: tuple[bytes, ...] = ()
    bars: ValidatorBars = ValidatorBars()
    """The organisations and witnesses that are barred from validating with any key; ``removed`` bars single keys."""
    machines: tuple[ValidatorMachine, ...] = ()
    """The machines that share their organisations' power, in the order in which they came; empty while power is undivided."""

    @property
    def powers(self) -> dict[bytes, int]:
        return powers_of(self.validators, self.machines)

    def following(self, named: ChainMembership, lost: Iterable[bytes], bars: ValidatorBars) -> ChainMembership:
        """Returns the next membership, from the one that the registry and the announcements have ``named`` after a block.

        ``lost`` has the validators' keys that the block removes for good, and ``bars`` replaces the present bars. A chain without
        validators could never make another block, so the list never becomes empty.
        """
        removed = {*self.removed, *lost}
        validators = set(named.validators) - removed
        machines = without_keys(named.machines, removed)
        if not validators:  # no usable key is named, so the present ones stay
            validators = set(self.validators) - removed
            machines = without_keys(self.machines, removed)
        if not validators:  # all of those are removed too
            validators = set(self.validators)
            machines = self.machines
        return ChainMembership(
            _sorted(validators), _sorted(removed), _sorted(named.peers), _sorted(named.accounts), bars, machines
        )

    def with_machines(self, machines: tuple[ValidatorMachine, ...]) -> ChainMembership:
        """Returns the membership in which just these machines validate."""
        return msgspec.structs.replace(self, validators=_sorted(keys_in(machines)), machines=machines)

    def powers_since(self, before: ChainMembership) -> list[tuple[bytes, int]]:
        """Returns the validators whose power has changed, each with its new power."""
        old = before.powers
        new = self.powers
        return [(key, new.get(key, 0)) for key in sorted({*old, *new}) if old.get(key) != new.get(key)]

    def to_bytes(self) -> bytes:
        """Encodes the membership. It leaves out ``machines`` while there are none, so that every release stores the same."""
        fields = msgspec.structs.asdict(self)
        if not self.machines:
            del fields["machines"]
        return msgspec.msgpack.encode(fields)


def _sorted(keys: Iterable[bytes]) -> tuple[bytes, ...]:
    return tuple(sorted(set(keys)))
