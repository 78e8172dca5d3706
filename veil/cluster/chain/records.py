"""Defines the values that the registry's functions take and return: stakes, disputes, key epochs, rights in namespaces."""

import hashlib
import re
from dataclasses import dataclass
from enum import IntFlag, StrEnum
from functools import lru_cache

from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak
from eth_utils.address import to_checksum_address

from veil.base.types import Address, Digest, PeerId
from veil.model.wire.codec import encode
from veil.model.wire.nodes import KeyEpoch

ASK_FREELY = "ASK_FREELY"
"""Accounts with this registry role have workloads that may ask any node alone, and as often as they like."""


def role_id(name: str) -> bytes:
    """Returns a role's 32 bytes on chain, given its name or ``0x`` and 64 digits.

    ``DEFAULT_ADMIN_ROLE`` stands above all other roles.
    """
    if re.fullmatch(r"0x[0-9a-f]{64}", name):
        return bytes.fromhex(name[2:])
    return bytes(32) if name == "DEFAULT_ADMIN_ROLE" else bytes(keccak(name.encode()))


@lru_cache(maxsize=256)
def role_address(role: bytes) -> Address:
    """Returns the address that stands for ``role`` (32 bytes) as the owner of a namespace; no account has that address."""
    preimage = abi_encode(["string", "bytes32"], ["veil.role", role])
    return Address(to_checksum_address(bytes(keccak(preimage))[:20]))


@lru_cache(maxsize=256)
def organisation_role(organisation: Address) -> bytes:
    """Returns the role that owns an organisation's namespaces in a founded cluster. Its member nodes' accounts hold it."""
    return bytes(keccak(abi_encode(["bytes32", "address"], [b"veil.organisation", organisation])))


class Right(IntFlag):
    """Says what an account that is not the owner may do in a namespace."""

    NONE = 0
    EDIT = 1
    """The account may create, change and delete objects."""
    VIEW = 2
    """The account may read what is sealed to the home nodes; these nodes enforce it."""
    REQUEST = 4
    """With EDIT, the account may also write objects that make nodes decide about placements."""
    WRITE = EDIT | REQUEST
    ALL = EDIT | VIEW | REQUEST


@dataclass(frozen=True, slots=True)
class NamespaceOwner:
    """Names a namespace's owner: an account, or a role (32 bytes) with its address. The zero address means no owner."""

    address: Address
    role: bytes = b""


@dataclass(frozen=True, slots=True)
class ObjectState:
    """Holds an object's state in the registry. ``generation`` is the last one that its id had, and outlives the object."""

    generation: int = 0
    exists: bool = False
    finalizers: int = 0


class EpochStatus(StrEnum):
    NONE = "None"
    PREPARED = "Prepared"
    ACTIVE = "Active"
    RETIRED = "Retired"


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochDigests:
    """Holds the digests of an epoch's public parts. ``threshold`` of the ``size`` members of the committee decrypt."""

    public_key: Digest
    evaluation_keys: Digest
    circuits: Digest
    """This is the SHA-256 of the circuits' encodings, one after the other."""
    committee: Digest
    """This is the SHA-256 of the members' peer IDs, one after the other."""
    size: int
    threshold: int

    @classmethod
    def of(cls, epoch: KeyEpoch) -> EpochDigests:
        """Returns the digests that the registry must hold for a published epoch."""
        return cls(
            public_key=Digest(epoch.public_key),
            evaluation_keys=Digest(epoch.evaluation_keys),
            circuits=Digest(hashlib.sha256(b"".join(encode(circuit) for circuit in epoch.circuits)).digest()),
            committee=Digest(hashlib.sha256(b"".join(epoch.committee)).digest()),
            size=len(epoch.committee),
            threshold=epoch.threshold,
        )


@dataclass(frozen=True, slots=True)
class EpochRecord:
    """Holds one epoch as the registry has it; ``parts`` is None if the registry does not have the epoch."""

    status: EpochStatus
    digest: Digest
    parts: EpochDigests | None


@dataclass(frozen=True, slots=True)
class Bond:
    """Holds a node's stake. While the node is Leaving, it is free from ``unbond_at_s`` on, unless ``disputes`` are open."""

    amount_wei: int
    unbond_at_s: int
    disputes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class StakeTerms:
    """Holds the terms of stakes: below ``min_stake_wei`` no node is Active.

    A dispute that is open for ``resolve_period_s`` may lapse.
    """

    min_stake_wei: int
    dispute_bond_wei: int
    unbond_period_s: int
    resolve_period_s: int


class DisputeStatus(StrEnum):
    NONE = "None"
    OPEN = "Open"
    UPHELD = "Upheld"
    REJECTED = "Rejected"
    LAPSED = "Lapsed"


@dataclass(frozen=True, slots=True)
class Dispute:
    """Describes a dispute in which the account ``by`` put up ``bond_wei`` against ``accused``."""

    accused: PeerId
    by: Address
    deadline_s: int
    status: DisputeStatus
    bond_wei: int


class InvitationStatus(StrEnum):
    NONE = "None"
    OPEN = "Open"
    REQUESTED = "Requested"
    ADMITTED = "Admitted"
    REVOKED = "Revoked"
    """Its inviter revoked it, or has ceased to be a member."""
    EXPIRED = "Expired"
