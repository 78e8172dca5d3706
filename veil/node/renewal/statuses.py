"""Asks the committee of a planned key renewal how far each member is, and draws conclusions from the answers."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum

from veil.base.identity import peer_id_text
from veil.base.types import DIGEST_BYTES, PeerId
from veil.cluster.mesh.ports import Mesh
from veil.errors import Untrusted, VeilError
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, digest
from veil.model.wire.nodes import KeyEpoch, SealingReport
from veil.model.wire.peers.key_renewal import RenewalPlan, RenewalStatus
from veil.model.wire.policy import DECISIONS_PER_CANDIDATE, read_policy
from veil.node.conditions.health import ConditionVerdict
from veil.node.renewal import verdicts
from veil.secrecy.ceremony.committee import read_report
from veil.secrecy.placement.promises import organisation_in

KEY_RENEWAL = "key-renewal/1"
DEADLINE_S = 3.0


class MemberAbsence(StrEnum):
    """Says why a member does not work on the plan."""

    SILENT = "does not answer (start, update or remove it)"
    NO_CONSENT = "has no standing consent (`veil key renewal on` there)"
    STOPPED = "needs its operator (`veil why keys` there)"
    NOT_READY = "is not ready (`veil why keys` there)"
    OTHER_PLAN = "has another plan (it needs the same release and active epoch)"


def name_in(projection: Projection, peer: bytes) -> str:
    row = projection.node(PeerId(peer))
    return (row.name if row is not None else "") or peer_id_text(PeerId(peer))


@dataclass(frozen=True, slots=True)
class CommitteeStatuses:
    """Holds the statuses of the members that work on ``plan``, and why each other member does not."""

    projection: Projection
    plan: RenewalPlan
    heard: Mapping[bytes, RenewalStatus]
    absent: Mapping[bytes, MemberAbsence]

    @property
    def is_abandoned(self) -> bool:
        """True if a member works on another plan."""
        return MemberAbsence.OTHER_PLAN in self.absent.values()

    def absence(self, peers: Iterable[bytes]) -> str:
        """Says which of ``peers`` do not work on the plan, and why; empty if all do."""
        return "; ".join(f"{name_in(self.projection, peer)} {self.absent[peer]}" for peer in peers if peer in self.absent)

    def lack(self, what: str, has: Callable[[bytes, RenewalStatus], bool]) -> str:
        """Returns a sentence on the absent members, or else on those for which ``has`` is False; empty if there are none.

        ``what`` names the thing that they lack.
        """
        names = ", ".join(name_in(self.projection, peer) for peer, status in self.heard.items() if not has(peer, status))
        return self.absence(self.plan.committee) or (names and f"waiting for {names}: {what}")

    def cause(self, active: KeyEpoch) -> str:
        """Returns why the keys have to be renewed; empty if they need not. A renewal that a member has begun is a cause, too."""
        if (self.plan.committee, self.plan.threshold) != (active.committee, active.threshold):
            return "the committee has changed"
        for peer, status in self.heard.items():
            if status.lost_share or status.usage == "most":
                return f"{name_in(self.projection, peer)} reports {'a lost share' if status.lost_share else 'nearly spent keys'}"
        willing = [name_in(self.projection, peer) for peer, status in self.heard.items() if status.report]
        return f"begun by {', '.join(willing)}" if willing else ""

    def is_worn(self, own: PeerId) -> bool:
        """True if this node has counted half of the epoch's decisions, or if two organisations report that.

        A limit below the default never counts: an administrator could let every epoch end after one decision.
        """
        if read_policy(self.projection.policy()).decisions_per_candidate < DECISIONS_PER_CANDIDATE:
            return False
        worn = [PeerId(peer) for peer, status in self.heard.items() if status.usage != "little"]
        return own in worn or len({organisation_in(self.projection, peer) for peer in worn}) > 1

    def has_report(self, peer: bytes, status: RenewalStatus) -> bool:
        """True if the member has signed a report for the plan."""
        try:
            report = read_report(status.report, self.projection.cluster, PeerId(peer))
        except Untrusted:
            return False
        return isinstance(report, SealingReport) and (report.epoch, report.parameters) == (self.plan.epoch, self.plan.parameters)

    def agreed_digest(self) -> bytes:
        """Returns the digest of the epoch that all dealers have made; empty until they name the same."""
        digests = {self.heard[peer].made if peer in self.heard else b"" for peer in self.plan.dealers}
        epoch_digest = digests.pop()
        is_unanimous = not digests
        return epoch_digest if is_unanimous and len(epoch_digest) == DIGEST_BYTES else b""

    def dealers_verdict(self) -> ConditionVerdict:
        """Returns the state of a node that does not deal, until the dealers have made the epoch."""
        if absence := self.absence(self.plan.committee):
            return verdicts.waits(absence)
        names = ", ".join(name_in(self.projection, peer) for peer in self.plan.dealers)
        return verdicts.under_way(f"the dealers make the keys (`veil why keys` on {names})")


async def ask_committee(mesh: Mesh, projection: Projection, plan: RenewalPlan, own: RenewalStatus) -> CommitteeStatuses:
    """Asks each member once. The mesh proves who answers, and no node passes on another's status."""

    async def ask(peer: PeerId) -> RenewalStatus | MemberAbsence:
        if peer == mesh.peer_id:
            return own
        try:
            status = decode(await mesh.request(peer, KEY_RENEWAL, b"", deadline_s=DEADLINE_S), RenewalStatus)
        except VeilError:
            return MemberAbsence.SILENT
        if status.state == "off":
            return MemberAbsence.NO_CONSENT
        if status.state == "stopped":
            return MemberAbsence.STOPPED
        if not status.plan:
            return MemberAbsence.NOT_READY
        return status if status.plan == digest(plan) else MemberAbsence.OTHER_PLAN

    answers = dict(zip(plan.committee, await asyncio.gather(*(ask(PeerId(peer)) for peer in plan.committee)), strict=True))
    heard = {peer: answer for peer, answer in answers.items() if isinstance(answer, RenewalStatus)}
    absent = {peer: answer for peer, answer in answers.items() if isinstance(answer, MemberAbsence)}
    return CommitteeStatuses(projection, plan, heard, absent)
