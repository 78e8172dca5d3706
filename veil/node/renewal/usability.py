"""Checks that a new epoch is the planned one, and that every node can use it."""

from veil.base.types import Digest
from veil.errors import Untrusted
from veil.model.wire import compatibility
from veil.model.wire.dealers import check_dealers, dealers_of, decode_epoch
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.key_renewal import RenewalPlan
from veil.model.wire.policy import least_version_in
from veil.model.wire.presence import knows
from veil.node.peers.member import LocalMember


async def planned_epoch(member: LocalMember, plan: RenewalPlan, made: bytes) -> KeyEpoch:
    """Returns the epoch of the digest ``made``. Raises Untrusted unless it is what ``plan`` asks for; NotFound, Unavailable."""
    epoch = decode_epoch(await member.mesh.get(Digest(made)))
    check_dealers(member.cluster, epoch)
    signers = plan.dealers if len(plan.dealers) > 1 else ()
    actual = (epoch.epoch, epoch.mode, epoch.parameters, epoch.threshold, epoch.committee, dealers_of(epoch), epoch.seals_marks)
    if actual != (plan.epoch, plan.mode, plan.parameters, plan.threshold, plan.committee, signers, True):
        raise Untrusted("the dealers name another epoch than this node has planned", hint="warn the other operators")
    return epoch


def older_nodes(member: LocalMember) -> str:
    """Says which nodes might drop out of placement with a renewed epoch; empty if none."""
    feature = compatibility.KEY_RENEWAL
    projection = member.projection
    if feature.is_in(least_version_in(projection.policy())):
        return ""
    up_to_date = {member.identity.peer_id, *(other.peer for other in member.mesh.members() if knows(feature, other.metadata))}
    names = ", ".join(sorted(row.name for peer, row in projection.members().items() if peer not in up_to_date))
    return names and f"every node needs Veil {feature.version} or later: update and start {names}, or remove them"
