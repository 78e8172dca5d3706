"""Defines all that a machine has to be given before it can verify the chain."""

import hashlib
from typing import Annotated

import msgspec

from veil.errors import WireInvalid

Bytes32 = Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
Bytes20 = Annotated[bytes, msgspec.Meta(min_length=20, max_length=20)]
Whole = Annotated[int, msgspec.Meta(ge=0, le=2**63 - 1)]


class ValidatorMachine(msgspec.Struct, frozen=True, array_like=True):
    """Gives the machine ``peer`` a place among its organisation's validators. ``key`` is empty while it is withdrawn."""

    organisation: Bytes20
    peer: Bytes32
    key: Annotated[bytes, msgspec.Meta(max_length=32)]


class ConsensusStart(msgspec.Struct, frozen=True, array_like=True):
    """Says where consensus begins: at block 0, or after a recovery on top of the block with ``number`` and ``block_hash``."""

    validators: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1)]
    removed: tuple[Bytes32, ...] = ()
    number: Whole = 0
    block_hash: bytes = b""
    machines: tuple[ValidatorMachine, ...] = ()
    """The machines that have the validators' keys; empty while power is undivided."""

    def __post_init__(self) -> None:
        if self.machines and {*self.validators} != {machine.key for machine in self.machines if machine.key}:
            raise ValueError("the machines have other keys than the validators")

    @property
    def fields(self) -> tuple[object, ...]:
        """Returns what is hashed and signed. It leaves out ``machines`` while empty, so that every release gets the same."""
        fields = msgspec.structs.astuple(self)
        return fields if self.machines else fields[:-1]


class ValidatorBars(msgspec.Struct, frozen=True, array_like=True):
    """Lists the ids of the organisations and witnesses that may not validate with any key.

    ``number`` counts the majority's decisions about this list, so that none of them can be used twice.
    """

    number: Whole = 0
    organisations: tuple[Bytes20, ...] = ()


class Genesis(msgspec.Struct, frozen=True, array_like=True, tag="veil/genesis.1"):
    """Describes one chain. A recovery replaces ``start`` and ``bars``, and so changes the digest but not the chain's id."""

    name: str
    chain_id: Whole
    time_s: Annotated[int, msgspec.Meta(ge=0, le=2**36)]
    registry: Annotated[str, msgspec.Meta(pattern="^0x[0-9a-fA-F]{40}$")]
    funded_gwei: tuple[tuple[Bytes20, Whole], ...]
    start: ConsensusStart
    bars: ValidatorBars = ValidatorBars()
    has_own_keys: bool = False
    """True if CometBFT never gets a machine's peer key. Machines of release 0.9.0 cannot join such a chain."""

    def to_bytes(self) -> bytes:
        """Encodes the genesis. It leaves out the last fields while unset, so that every release computes the same digest."""
        by_name = msgspec.structs.asdict(self) | {"start": self.start.fields}
        fields = [self.__struct_config__.tag, *by_name.values()]
        if not self.has_own_keys:
            fields = fields[:-1] if self.bars.number else fields[:-2]
        return msgspec.msgpack.encode(fields)

    @classmethod
    def from_bytes(cls, data: bytes) -> Genesis:
        """Raises WireInvalid."""
        try:
            return msgspec.msgpack.decode(data, type=cls)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise WireInvalid(f"not a genesis that this release of Veil knows: {error}") from error

    @property
    def digest(self) -> bytes:
        return hashlib.sha256(self.to_bytes()).digest()
