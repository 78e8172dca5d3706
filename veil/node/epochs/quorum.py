"""Says whose consent a key epoch needs before nodes follow it. It is pure."""

from collections.abc import Collection, Iterable

from veil.base.types import PeerId
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.placement.promises import OrganisationOf


def hands_over(trusted: KeyEpoch, consenting: Collection[PeerId], organisation_of: OrganisationOf) -> bool:
    """True if enough members of ``trusted`` consent: a threshold of them, of more than half of their organisations.

    A threshold can read everything already, so its word gives nothing away. Each member speaks for its own seat alone, and
    keeps its seat when it leaves the registry: no administrator can lower the number by removing nodes.
    """
    seats = set(map(PeerId, trusted.committee))
    agreed = seats.intersection(consenting)
    return len(agreed) >= trusted.threshold and 2 * _count_organisations(agreed, organisation_of) > _count_organisations(
        seats, organisation_of
    )


def has_consent(
    epoch: KeyEpoch, trusted: Iterable[KeyEpoch], consenting: Collection[PeerId], organisation_of: OrganisationOf
) -> bool:
    """True if all members of ``epoch`` consent, and one of the ``trusted`` committees hands over to them."""
    return set(epoch.committee) <= set(consenting) and any(
        hands_over(earlier, consenting, organisation_of) for earlier in trusted
    )


def _count_organisations(peers: Iterable[PeerId], organisation_of: OrganisationOf) -> int:
    return len({organisation_of(peer) or peer for peer in peers})
