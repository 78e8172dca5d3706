"""Describes what a node tells all members about itself while it is online.

It travels in its signed alive claims, which cost no gas.
"""

import hashlib
from contextlib import suppress
from typing import Annotated, Literal

from msgspec import Meta

from veil.errors import WireInvalid
from veil.model.wire.codec import Message, decode
from veil.model.wire.compatibility import ReleaseFeature, release_of
from veil.model.wire.scalars import UInt

VERSION_MAX = 64

Dialled = Literal["ByPeers", "BySome", "NotTried", "ByNobody", "NotPublished"]


class Presence(Message, frozen=True, tag="veil/presence.1"):
    """Holds what a node says of itself; it fits into 256 bytes."""

    version: Annotated[str, Meta(max_length=VERSION_MAX)]
    """The version of Veil that the node runs."""
    dialled: Dialled
    """The reason of the node's condition ``Dialled``."""

    @property
    def release(self) -> str:
        """Returns the release that runs there. Nodes of 0.2.0 say 0.1.0; those of 0.1.0 have no presence."""
        return "0.2.0" if self.version == "0.1.0" else self.version


AGREED_BYTES = 8


class PresenceOfOneWhoAgrees(Presence, frozen=True, tag="veil/presence.2"):
    """Adds the policy that the node applies, so that a change can be followed until every member has it.

    Nodes that lack this form read none of it.
    """

    agreed: Annotated[bytes, Meta(max_length=AGREED_BYTES)] = b""
    """The node's :func:`agreed_digest`; empty while it does not have what the registry names."""


class PresenceOfOneWhoAbstains(PresenceOfOneWhoAgrees, frozen=True, tag="veil/presence.3"):
    """Says that a committee member can check no decision of an epoch, so that no node waits for it.

    Other nodes send the older form.
    """

    abstains: UInt = 0
    """The key epoch in which the member abstains."""


class PresenceOfOneWhoStandsAside(PresenceOfOneWhoAbstains, frozen=True, tag="veil/presence.4"):
    """Says that a node lacks its chain or its disk, so that others do its work for the cluster (:mod:`.mesh.aside`)."""


FORMS = (PresenceOfOneWhoStandsAside, PresenceOfOneWhoAbstains, PresenceOfOneWhoAgrees, Presence)


def read_presence(metadata: bytes) -> Presence | None:
    """Returns what a member says of itself; None for one that has said nothing yet, or uses a form that this version lacks."""
    for form in FORMS if metadata else ():
        with suppress(WireInvalid):
            return decode(metadata, form)
    return None


def knows(feature: ReleaseFeature, metadata: bytes) -> bool:
    """True if a member says of itself that it runs a release with ``feature``."""
    presence = read_presence(metadata)
    return presence is not None and feature.is_in(release_of(presence.release))


def agreed_digest(policy: bytes, image_root: bytes) -> bytes:
    """Returns a short digest of the cluster's policy. ``image_root`` is the root of the allowed images; zeros allow all."""
    return hashlib.sha256(policy + image_root).digest()[:AGREED_BYTES]
