"""Packs and deals shares of the epoch's secret key. Each is sealed to one committee member, which alone keeps it.

Beside its share, a member has a seed in common with each other member. From those seeds, members derive shares of zero without
sending a message.
"""

import hashlib
import secrets
import struct
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from veil.base.types import Secret
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.decryption import threshold as arithmetic
from veil.secrecy.fhe.decryption.threshold import FIELD, MEMBERS_MAX, VALUE_BYTES, RandomBytes
from veil.secrecy.fhe.encryption import vectors

_HEADER = struct.Struct(">4sBBBBQ16s")
_MAGIC = b"VLKS"
_VERSION = 2
SEED_BYTES = 32
_HINT = "open the sealed share of this epoch again"


def share_bytes(members: int) -> int:
    """Returns the size of a packed share in a committee of ``members``."""
    return _HEADER.size + VALUE_BYTES * vectors.DIMENSION + SEED_BYTES * (members - 1)


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyShare:
    """Holds what a Decryptor needs."""

    key: vectors.KeyName
    member: int
    members: int
    threshold: int
    values: tuple[int, ...] = field(repr=False)
    """The share has one field element for each bit of the secret key."""
    pairwise: Mapping[int, bytes] = field(repr=False)
    """Maps each other member to the seed that only these two (and a single dealer, once) have."""

    def to_secret(self) -> Secret:
        header = _HEADER.pack(_MAGIC, _VERSION, self.member, self.members, self.threshold, self.key.epoch, self.key.key_id)
        values = b"".join(value.to_bytes(VALUE_BYTES, "big") for value in self.values)
        return Secret(header + values + b"".join(self.pairwise[other] for other in _others(self.member, self.members)))

    @classmethod
    def from_secret(cls, secret: Secret) -> KeyShare:
        """Reads a packed share. Raises CiphertextInvalid unless it is a share of this version."""
        data = secret.reveal()
        if len(data) < _HEADER.size:
            raise CiphertextInvalid(f"a key share of {len(data)} bytes", hint=_HINT)
        magic, version, member, members, threshold, epoch, key_id = _HEADER.unpack_from(data)
        sound = 1 <= threshold <= members <= MEMBERS_MAX and 1 <= member <= members
        if (magic, version) != (_MAGIC, _VERSION) or not sound or len(data) != share_bytes(members):
            raise CiphertextInvalid(f"a key share of an unknown form, {len(data)} bytes long", hint=_HINT)
        seeds = _HEADER.size + VALUE_BYTES * vectors.DIMENSION
        values = tuple(_chunks(data[_HEADER.size : seeds], VALUE_BYTES))
        numbers = tuple(int.from_bytes(value, "big") for value in values)
        if max(numbers) >= FIELD:
            raise CiphertextInvalid("a key share with values outside the field", hint=_HINT)
        pairwise = dict(zip(_others(member, members), _chunks(data[seeds:], SEED_BYTES), strict=True))
        name = vectors.KeyName(epoch, key_id)
        return cls(key=name, member=member, members=members, threshold=threshold, values=numbers, pairwise=pairwise)

    def flooding_seed(self) -> bytes:
        """Returns the key of the PRF that derives this member's floods."""
        packed = b"".join(value.to_bytes(VALUE_BYTES, "big") for value in self.values)
        return hashlib.sha256(b"veil/flooding-seed/1" + self.member.to_bytes(1, "big") + packed).digest()


def deal(
    key: vectors.KeyName, secret: Sequence[int], members: int, threshold: int, *, random: RandomBytes = secrets.token_bytes
) -> list[KeyShare]:
    """Returns the shares of members 1..``members``, of which ``threshold`` decrypt, with a fresh seed for each pair."""
    every = range(1, members + 1)
    seeds = {(low, high): random(SEED_BYTES) for low in every for high in every if low < high}
    dealt = arithmetic.deal(secret, members, threshold, random)
    return [
        KeyShare(
            key=key,
            member=member,
            members=members,
            threshold=threshold,
            values=tuple(values),
            pairwise={other: seeds[min(member, other), max(member, other)] for other in _others(member, members)},
        )
        for member, values in enumerate(dealt, 1)
    ]


def unnamed(epoch: int) -> vectors.KeyName:
    """Returns the key's name in a *piece*, the share of one dealer's term of a joint key: it is dealt before the key exists."""
    return vectors.KeyName(epoch, bytes(16))


def from_pieces(key: vectors.KeyName, member: int, members: int, threshold: int, pieces: Sequence[Secret]) -> KeyShare:
    """Returns a member's share of a joint key, given its piece from each dealer in order.

    Raises CiphertextInvalid unless all are pieces for this member, committee and epoch.
    """
    shares = [KeyShare.from_secret(piece) for piece in pieces]
    if {(share.key, share.member, share.members, share.threshold) for share in shares} != {
        (unnamed(key.epoch), member, members, threshold)
    }:
        raise CiphertextInvalid("the dealers' pieces are not all of this member's share", hint="hold a new key ceremony")
    return KeyShare(
        key=key,
        member=member,
        members=members,
        threshold=threshold,
        values=tuple(sum(terms) % FIELD for terms in zip(*(share.values for share in shares), strict=True)),
        pairwise={
            other: hashlib.sha256(b"veil/joint-pair/1" + b"".join(share.pairwise[other] for share in shares)).digest()
            for other in _others(member, members)
        },
    )


def _others(member: int, members: int) -> list[int]:
    return [other for other in range(1, members + 1) if other != member]


def _chunks(data: bytes, size: int) -> list[bytes]:
    return [data[start : start + size] for start in range(0, len(data), size)]
