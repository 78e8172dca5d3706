"""Reads a node's signed refusal of an offer, so that committee members need not believe a report of it."""

from contextlib import suppress

from veil.errors import SignatureInvalid, WireInvalid
from veil.placement import reasons
from veil.types import ClusterId, PeerId
from veil.wire.placement.rounds import Accept, Decline, Exclusion
from veil.wire.signed import open_signed
from veil.wire.site_rules import read_refusal


def is_refusal(exclusion: Exclusion, cluster: ClusterId) -> bool:
    """True if the node itself signed the word in ``exclusion``: it did not accept all that the round offered it."""
    return _reason(exclusion, cluster) != ""


def lacks_room(exclusion: Exclusion, cluster: ClusterId) -> bool:
    """True if the node itself says that it refused for want of room, or by a rule of its own.

    For any other reason a coordinator can have a node decline.
    """
    reason = _reason(exclusion, cluster)
    return reason == reasons.CAPACITY_SHORT or read_refusal(reason) is not None


def _reason(exclusion: Exclusion, cluster: ClusterId) -> str:
    """Returns the reason that the node signed; empty without such a word."""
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
