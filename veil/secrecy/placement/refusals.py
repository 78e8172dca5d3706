"""Reads a node's signed refusal of an offer, so that committee members need not believe a report of it."""

from contextlib import suppress

from veil.base.types import ClusterId, PeerId
from veil.errors import SignatureInvalid, WireInvalid
from veil.model.wire.placement.rounds import Accept, Decline, Exclusion
from veil.model.wire.signed import open_signed
from veil.model.wire.site_rules import read_refusal
from veil.secrecy.placement import reasons


def is_refusal(exclusion: Exclusion, cluster: ClusterId) -> bool:
    """True if ``exclusion`` has the node's own signed answer, in which it did not accept all that it was offered."""
    return _signed_reason(exclusion, cluster) != ""


def lacks_room(exclusion: Exclusion, cluster: ClusterId) -> bool:
    """True if the node signed that it lacks room, or that a rule of its own refuses the workload.

    Other reasons do not count, because a coordinator can provoke them.
    """
    reason = _signed_reason(exclusion, cluster)
    return reason == reasons.CAPACITY_SHORT or read_refusal(reason) is not None


def _signed_reason(exclusion: Exclusion, cluster: ClusterId) -> str:
    """Returns the reason of the node's signed refusal; empty if ``exclusion`` has none."""
    if exclusion.word is None:
        return ""
    with suppress(SignatureInvalid, WireInvalid):
        decline = open_signed(exclusion.word, cluster, Decline, by=PeerId(exclusion.peer))
        return decline.reason if decline.round == exclusion.round else ""
    with suppress(SignatureInvalid, WireInvalid):
        accept = open_signed(exclusion.word, cluster, Accept, by=PeerId(exclusion.peer))
        is_partial = accept.round == exclusion.round and set(accept.replicas) < set(accept.offered)
        return reasons.CAPACITY_SHORT if is_partial else ""
    return ""
