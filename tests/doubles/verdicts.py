"""Compares what the gate remembers with its full check, whenever it relies on its memory."""

import pytest

from veil.base.types import ReplicaKey
from veil.secrecy.placement.gate.claims import ReplicaClaim
from veil.secrecy.placement.gate.holders import HolderGate
from veil.secrecy.placement.gate.verdicts import ClaimVerdict
from veil.secrecy.placement.log.leaves import key_of


class StaleVerdict(BaseException):
    """The gate has missed a change. It is no Exception, so that no loop of a node survives it."""


def compare_verdicts(monkeypatch: pytest.MonkeyPatch) -> None:
    verdict_on, has_proof_of, review = HolderGate._verdict_on, HolderGate.has_proof_of, HolderGate.review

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

    def compared_review(gate: HolderGate, *, view_changed: bool) -> tuple[list[ReplicaKey], list[ReplicaKey]]:
        dropped = review(gate, view_changed=view_changed)
        for key, admission in gate._admitted.items() if view_changed else ():
            if not gate._counts(key, admission.claim):
                raise StaleVerdict(f"the gate keeps {admission.claim}, which has ceased to count")
        return dropped

    monkeypatch.setattr(HolderGate, "_verdict_on", compared_verdict_on)
    monkeypatch.setattr(HolderGate, "has_proof_of", compared_has_proof_of)
    monkeypatch.setattr(HolderGate, "review", compared_review)
