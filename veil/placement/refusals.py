"""What a node itself has signed about an offer that it did not take, for those who are told that it refused."""

from contextlib import suppress

from veil.errors import SignatureInvalid, WireInvalid
from veil.placement import reasons
from veil.types import ClusterId, PeerId
from veil.wire.placement.rounds import Accept, Decline, Exclusion
from veil.wire.signed import open_signed


def is_refusal(exclusion: Exclusion, cluster: ClusterId) -> bool:
    """Whether the word that comes with ``exclusion`` is the node's own: it did not take all that the round offered it."""
    return _reason(exclusion, cluster) != ""


def lacks_room(exclusion: Exclusion, cluster: ClusterId) -> bool:
    """Whether it says so for want of room. For any other reason a coordinator can have a node decline."""
    return _reason(exclusion, cluster) == reasons.CAPACITY_SHORT


def _reason(exclusion: Exclusion, cluster: ClusterId) -> str:
    """Empty without such a word."""
    if exclusion.word is None:
        return ""
    with suppress(SignatureInvalid, WireInvalid):
        declined = open_signed(exclusion.word, cluster, Decline, by=PeerId(exclusion.peer))
        return declined.reason if declined.round == exclusion.round else ""
    with suppress(SignatureInvalid, WireInvalid):
        accepted = open_signed(exclusion.word, cluster, Accept, by=PeerId(exclusion.peer))
        partly = accepted.round == exclusion.round and set(accepted.replicas) < set(accepted.offered)
        return reasons.CAPACITY_SHORT if partly else ""
    return ""
