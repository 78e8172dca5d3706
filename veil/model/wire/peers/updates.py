"""Lets a holder get the keys to changed ConfigMaps and Secrets from a home node, or from the committee while all are off."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.scalars import Bytes32, UInt

OBJECT_KEYS = "object-keys/1"
KEYS_DEPOSIT = "keys-deposit/1"
STANDBY_KEYS = "standby-keys/1"

KEYS_MAX = 1024


class ObjectKeysQuestion(Message, frozen=True, tag="veil/object-keys-question.1"):
    """Asks for the keys to what a replica's template names. The record proves that the sender holds the replica."""

    record: StatusRecord


class ObjectKeys(Message, frozen=True, tag="veil/object-keys.1"):
    """Pairs the digests of sealed specs with their keys."""

    keys: Annotated[tuple[tuple[Bytes32, Bytes32], ...], Meta(max_length=KEYS_MAX)] = ()


class KeysDeposit(Message, frozen=True, tag="veil/keys-deposit.1"):
    """Holds the ObjectKeys of one template in a box, and one member's share of the box's key."""

    workload: Bytes32
    generation: UInt
    box: Annotated[bytes, Meta(max_length=80 * KEYS_MAX)]
    number: UInt
    share: Annotated[bytes, Meta(max_length=128)]
