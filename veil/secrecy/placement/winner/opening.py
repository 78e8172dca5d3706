"""Opens a sealed part with shares of its content key, as they come in from committee members.

A node that has the key of a workload's figures can make their demand again (:mod:`veil.secrecy.objects.sealing`). So a winner
sees whether the round asked for what it is to run. It declines the offer otherwise, so an owner gets no answer to a demand that
differs from its workload's resources.
"""

import logging
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import combinations, islice
from typing import Literal

from veil.base.types import Digest, ObjectId, PeerId, Secret
from veil.errors import Forbidden, LimitExceeded, Untrusted
from veil.model.wire.codec import decode, sha256
from veil.model.wire.objects import Demand, Resources, SealedPart
from veil.model.wire.placement.rounds import ContentKeyShare, Open
from veil.model.wire.sealed import home_key, open_part
from veil.secrecy.fhe.sharing import join_secret
from veil.secrecy.objects.padded import matches_resources
from veil.secrecy.objects.sealing import demand_of
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.eligibility import find_workload, guarding_homes, is_guarded_at_home
from veil.secrecy.placement.rules.home import own_nodes

log = logging.getLogger(__name__)

CHOICES_MAX = 512
"""How many choices of shares are tried: all for a committee of up to 11, and enough for one wrong share in any."""


def may_give(local: Local, peer: PeerId, share: ContentKeyShare, object_id: bytes) -> bool:
    """True if ``peer`` is a home node that guards the workload, or else the member whose index ``share`` names.

    That may be a member of the present epoch or the last. A wrong share opens nothing.
    """
    if homes := guarding_homes(local.view, object_id):
        return peer in homes
    committees = [parts.key_epoch.committee for parts in (local.epoch, local.last_epoch) if parts is not None]
    return any(committee[share.member - 1 : share.member] == (peer,) for committee in committees)


def is_asked_for(local: Local, opened: Open, figures: Resources, key: Secret) -> bool:
    """True if the round's demand matches ``figures``, which ``key`` opened, or if its epoch is too old to check that.

    The demand of a workload that home nodes guard is blank, and only the owner's nodes are asked with it.
    """
    object_id = ObjectId(opened.object_id)
    parts = local.parts_of(opened.epoch)
    workload = find_workload(local.view, object_id)
    if parts is None or workload is None:
        return False
    if is_guarded_at_home(local.view, workload.envelope):
        return local.peer in own_nodes(local.view, object_id)
    if parts.encryptor.pads_demands:
        demand = local.demands.get(Digest(opened.demand))
        return demand is not None and _padded_demand_matches(demand, figures, parts, key)
    if not parts.encryptor.repeats_demands:
        return True
    try:
        expected = demand_of(figures, object_id, parts.encryptor, Digest(workload.envelope.resources), key)
    except LimitExceeded:
        return False
    return sha256(expected) == opened.demand


def _padded_demand_matches(content: bytes, figures: Resources, parts: EpochParts, key: Secret) -> bool:
    try:
        return matches_resources(decode(content, Demand), figures, parts.encryptor, key)
    except Untrusted:
        return False


def open_with(
    part: SealedPart | None, shares: Mapping[int, bytes], piece: Literal["resources", "template"], object_id: ObjectId
) -> tuple[bytes, Secret] | None:
    """Returns the plaintext and its key once there are enough good shares; None until then. Wrong ones are left out by trying."""
    if part is None or len(shares) < part.threshold or (part.piece, part.object_id) != (piece, object_id):
        return None
    for holders in islice(_choices(list(shares), part.threshold), CHOICES_MAX):
        with suppress(Untrusted):
            key = Secret(join_secret({holder: shares[holder] for holder in holders}))
            return open_part(part, key), key
    log.warning("a sealed part does not open with the shares of the members %s", sorted(shares))
    return None


def open_as_home(local: Local, part: SealedPart, object_id: ObjectId) -> bytes:
    """Returns the workload's template if this node is one of its home nodes, and it was sealed to this node; else nothing."""
    if local.peer in local.view.homes(object_id) and (part.piece, part.object_id) == ("template", object_id):
        with suppress(Forbidden, Untrusted):
            return open_part(part, home_key(part, local.identity, local.view.life(object_id)))
    return b""


def _choices(holders: Sequence[int], size: int) -> Iterator[tuple[int, ...]]:
    """Yields all subsets of ``size`` holders, ordered by how far into ``holders`` their last one is."""
    for last in range(max(size, 1) - 1, len(holders)):
        yield from ((*before, holders[last]) for before in combinations(holders[:last], max(size, 1) - 1))
