"""Sends requests to the members of the key committee, of which this node may be one."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import CheckedHandler
from veil.node.peers.reachability import ASK_DEADLINE_S
from veil.secrecy.placement.gate.claims import needs_endorsements
from veil.secrecy.placement.local import Local


class ShareHolders(NamedTuple):
    """Names the members in the order of their shares."""

    members: tuple[PeerId, ...]
    threshold: int


@dataclass(frozen=True, slots=True)
class CommitteeLink:
    """Sends requests to committee members.

    ``committee`` returns None while no committee can answer in place of home nodes. ``own`` has this node's handlers.
    """

    mesh: Mesh
    committee: Callable[[], ShareHolders | None]
    own: Mapping[str, CheckedHandler]

    async def ask(self, member: PeerId, protocol: str, payload: bytes) -> bytes:
        """Returns a member's answer. Raises VeilError."""
        if member == self.mesh.peer_id:
            return await self.own[protocol](member, payload)
        return await self.mesh.request(member, protocol, payload, deadline_s=ASK_DEADLINE_S)


def standby_committee(local: Local) -> ShareHolders | None:
    """Returns the committee; None where holders need no endorsements: a coordinator could then call any node a holder."""
    if local.epoch is None or not needs_endorsements(local.view):
        return None
    return ShareHolders(tuple(map(PeerId, local.epoch.key_epoch.committee)), local.epoch.key_epoch.threshold)


def alive_among(mesh: Mesh, peers: Collection[PeerId]) -> dict[PeerId, int]:
    """Returns those of ``peers`` that this node sees alive, with their incarnations."""
    alive = {member.peer: member.incarnation for member in mesh.members() if member.state is PeerState.ALIVE} | {mesh.peer_id: 0}
    return {peer: alive[peer] for peer in peers if peer in alive}
