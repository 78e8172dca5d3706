"""Compares what the gate and the shown reports remember with their full check, whenever they rely on their memory."""

import pytest

from veil.base.types import ReplicaKey
from veil.model.wire.peers.status import StatusDetails
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.reports import InstanceReports
from veil.secrecy.placement.gate.claims import ReplicaClaim
from veil.secrecy.placement.gate.holders import HolderGate
from veil.secrecy.placement.gate.verdicts import ClaimVerdict
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.log.leaves import key_of


class StaleVerdict(BaseException):
    """The gate has missed a change. It is no Exception, so that no loop of a node survives it."""


def compare_verdicts(monkeypatch: pytest.MonkeyPatch) -> None:
    verdict_on, has_proof_of, review = HolderGate._verdict_on, HolderGate.has_proof_of, HolderGate.review
    admit_again, report_held = HolderGate.admit_again, InstanceReports.report_held

    def compare(gate: HolderGate, key: ReplicaKey, claim: ReplicaClaim) -> None:
        remembered = gate._verdicts.find(key, claim)
        if remembered is not None and remembered != gate._judge(key, claim):
            raise StaleVerdict(f"the gate remembers {remembered}, and the full check says otherwise")

    def compared_verdict_on(gate: HolderGate, key: ReplicaKey, claim: ReplicaClaim) -> ClaimVerdict | None:
        compare(gate, key, claim)
        return verdict_on(gate, key, claim)

    def compared_has_proof_of(gate: HolderGate, claim: ReplicaClaim) -> bool:
        compare(gate, key_of(claim.leaf), claim)
        return has_proof_of(gate, claim)

    def compared_admit_again(gate: HolderGate, holder: Holder, now: float) -> bool:
        if not admit_again(gate, holder, now):
            return False
        claim = gate._admitted[holder.key].claim
        if gate._judge(holder.key, claim) != ClaimVerdict(claim, is_proven=True) or gate._is_taken(holder.key, claim):
            raise StaleVerdict(f"the gate admits {claim} again, and the full check does not")
        return True

    def compared_report_held(
        reports: InstanceReports, holder: Holder, status: InstanceStatus, details: StatusDetails | None = None
    ) -> None:
        key = holder.key
        repeat = reports._repeats.get(key.object_id, {}).get(key)
        if repeat is not None and repeat.holder is holder and (repeat.status, repeat.details) == (status, details):
            is_listed = reports.holders.status_of(holder) == status and not reports.former_holders.has(holder, status)
            if not is_listed or reports._report(key, status, holder.bound, details) != repeat.name:
                raise StaleVerdict(f"{repeat} counts as shown, and is not")
        report_held(reports, holder, status, details)

    def compared_review(gate: HolderGate, *, view_changed: bool) -> tuple[list[ReplicaKey], list[ReplicaKey]]:
        dropped = review(gate, view_changed=view_changed)
        for key, admission in gate._admitted.items() if view_changed else ():
            if not gate._counts(key, admission.claim):
                raise StaleVerdict(f"the gate keeps {admission.claim}, which has ceased to count")
        return dropped

    monkeypatch.setattr(HolderGate, "_verdict_on", compared_verdict_on)
    monkeypatch.setattr(HolderGate, "has_proof_of", compared_has_proof_of)
    monkeypatch.setattr(HolderGate, "admit_again", compared_admit_again)
    monkeypatch.setattr(InstanceReports, "report_held", compared_report_held)
    monkeypatch.setattr(HolderGate, "review", compared_review)
