"""Defines a *restriction*: what an owner has taken out of a Namespace while the chain stood.

A Namespace changes only in a block. A restriction is an ordinary object in it, so the state channel can carry it. It can only
take away, and ends when the Namespace's envelope names its number (:mod:`veil.secrecy.objects.restrictions`).
"""

import hashlib
from typing import Annotated

from msgspec import Meta

from veil.base.types import Address, NamespaceId, ObjectId
from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes16, NamespaceField, UInt
from veil.model.wire.steering import ORGANISATIONS_MAX

_Account = Annotated[bytes, Meta(min_length=20, max_length=20)]

NOBODY = (bytes(20),)
"""This list admits no organisation. An empty one admits all."""


class Restriction(Message, frozen=True, tag="veil/restriction.1"):
    """Holds all that waits for a block, so it replaces those with lower numbers. The chain has it signed by an owner's node."""

    namespace: NamespaceField
    uid: Bytes16
    """The uid of the Namespace."""
    number: UInt
    organisations: Annotated[tuple[_Account, ...], Meta(max_length=ORGANISATIONS_MAX)] = ()
    """The organisations that may stay on the Namespace's list; empty if the list stays as it is."""
    rights: tuple[tuple[_Account, Annotated[int, Meta(ge=0, le=255)]], ...] = ()
    """Accounts, each with the rights that it may keep."""

    def rights_left(self, account: Address, rights: int) -> int:
        """Returns those of the ``rights`` that ``account`` may keep."""
        return rights & dict(self.rights).get(bytes.fromhex(account[2:]), rights)

    def organisations_left(self, listed: tuple[bytes, ...]) -> tuple[bytes, ...]:
        """Returns what stays of a Namespace's list. That is NOBODY if a late transaction has replaced the whole list."""
        if not listed or not self.organisations:
            return listed or self.organisations
        return tuple(account for account in listed if account in self.organisations) or NOBODY


def restriction_id(namespace: NamespaceId, number: int) -> ObjectId:
    """Returns the id of a restriction. The registry and the channel give each id to only one of two concurrent writers."""
    return ObjectId(namespace + hashlib.sha256(b"veil/restriction-id.1" + number.to_bytes(8, "big")).digest()[:16])
