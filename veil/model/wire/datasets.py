"""Describes how the chain names a dataset and the owners whom a site has approved for it, without the dataset's name.

The digests are salted with the cluster's identity, which every member knows. So a name that can be guessed is found by trying,
and with the digest every member can test which accounts a site has approved.
"""

import hashlib
from collections.abc import Collection, Iterable
from typing import Annotated

from msgspec import Meta

from veil.base.types import ClusterId
from veil.errors import LimitExceeded
from veil.model.wire.codec import Message
from veil.model.wire.scalars import UInt

DATASET_NAME = r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"
"""A dataset's name is a DNS label, as that of a volume is."""

TAG_BYTES = 8
"""How long a dataset's digest and an owner's tag are. Finding an account with another's tag takes 2^64 keys."""

DATASETS_PER_TEMPLATE_MAX = 4
"""Each dataset takes 9 of the envelope's 512 bytes."""

DATASETS_PER_NODE_MAX = 6
APPROVED_OWNERS_MAX = 16
"""How many owners a node approves, summed over its datasets. With DATASETS_PER_NODE_MAX they take 265 bytes of its info."""

CONTACT_MAX_BYTES = 64
"""A contact is an address or a telephone number. It is public, and is left out where the node's info has no room for it."""

Tag = Annotated[bytes, Meta(min_length=TAG_BYTES, max_length=TAG_BYTES)]


class DatasetOffer(Message, frozen=True):
    """Says that a node has a dataset, and whose workloads may ask for it."""

    digest: Tag
    owners: tuple[Tag, ...] = ()
    contact: str = ""
    revision: UInt = 0
    """Changes with the dataset's rules, so that coordinators try again at once what the site has refused."""

    def approves(self, accounts: Iterable[str]) -> bool:
        """True if the site has approved one of ``accounts``."""
        return any(owner_tag(self.digest, account) in self.owners for account in accounts)


def dataset_digest(cluster: ClusterId, name: str) -> bytes:
    """Returns what stands for the dataset ``name`` on the chain."""
    return hashlib.sha256(b"veil/dataset.1" + cluster + name.encode()).digest()[:TAG_BYTES]


def dataset_digests(cluster: ClusterId, names: Iterable[str]) -> tuple[bytes, ...]:
    """Returns the digests as an envelope has them. They are sorted, so that their order says nothing of the names."""
    return tuple(sorted({dataset_digest(cluster, name) for name in names}))


def owner_tag(digest: bytes, account: str) -> bytes:
    """Returns what stands for ``account``, in either case of its letters, among the owners of the dataset with ``digest``."""
    return hashlib.sha256(b"veil/dataset-owner.1" + digest + account.lower().encode()).digest()[:TAG_BYTES]


def dataset_offer(cluster: ClusterId, name: str, owners: Iterable[str], *, contact: str = "", revision: int = 0) -> DatasetOffer:
    """Returns what a node publishes of one dataset. Raises LimitExceeded."""
    if (size := len(contact.encode())) > CONTACT_MAX_BYTES:
        raise LimitExceeded(f"the contact takes {size} bytes, CONTACT_MAX_BYTES is {CONTACT_MAX_BYTES}", hint="shorten it")
    digest = dataset_digest(cluster, name)
    tags = tuple(sorted({owner_tag(digest, owner) for owner in owners}))
    return DatasetOffer(digest=digest, owners=tags, contact=contact, revision=revision)


def dataset_offers(offers: Collection[DatasetOffer]) -> tuple[DatasetOffer, ...]:
    """Returns a node's ``offers`` as its info has them. Raises LimitExceeded."""
    if len(offers) > DATASETS_PER_NODE_MAX:
        raise LimitExceeded(
            f"the node has {len(offers)} datasets, DATASETS_PER_NODE_MAX is {DATASETS_PER_NODE_MAX}",
            hint="remove one, or give it to another node",
        )
    if (owners := sum(len(offer.owners) for offer in offers)) > APPROVED_OWNERS_MAX:
        raise LimitExceeded(
            f"the node's datasets have {owners} approved owners together, APPROVED_OWNERS_MAX is {APPROVED_OWNERS_MAX}",
            hint="withdraw the approval of an owner whose work has ended",
        )
    return tuple(sorted(offers, key=lambda offer: offer.digest))
