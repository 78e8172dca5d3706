"""Repeats to winners that they are bound until they answer, and has the committee give them their template's key.

The coordinator sends each winner the proofs of its leaves. It asks the members once for the template's key, however many replicas
the node won in the round. A member that has not read the append yet keeps the request for ``offer_s``, and answers as soon as the
leaf counts in its own view. Messages that wait for the same node share a request; a node of an earlier version refuses that, and
gets them one by one.
"""

from collections.abc import Callable

from veil.base.types import ObjectId, PeerId, ReplicaKey, Shard
from veil.model.wire.placement.rounds import AnyBound, Leaf
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.leases import Lease, LeaseTable
from veil.secrecy.placement.coordinator.outcome import Accepted
from veil.secrecy.placement.coordinator.proofs import WinnerProof
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import find_workload, is_guarded_at_home
from veil.secrecy.placement.rules.ranking import shard_of


class Winners:
    """Informs the winners of the leaves that this coordinator has appended, or signed with another one, since it started."""

    def __init__(self, local: Local, leases: LeaseTable) -> None:
        self.local = local
        self._leases = leases
        self._proofs: dict[ReplicaKey, tuple[Leaf, WinnerProof]] = {}
        self._to_prompt: list[Lease] = []
        self._due_s = 0.0
        self._key_requests: set[tuple[PeerId, bytes, bytes]] = set()
        """The winners, rounds and roots for which keys were asked since the last repetition."""

    def notify(self, key: ReplicaKey, bound: AnyBound, accepted: Accepted) -> Effects:
        if accepted.proof is not None:
            self._proofs[key] = (bound.leaf, accepted.proof)
        return self._send_proof(bound, accepted.proof)

    def forget(self, key: ReplicaKey) -> None:
        """Forgets a winner that has what it needs, or does not hold the replica."""
        self._proofs.pop(key, None)

    def forget_unheld(self) -> None:
        """Forgets the winners whose leases have ended without an answer."""
        self._proofs = {key: kept for key, kept in self._proofs.items() if self._leases.has_holder(key)}

    def note_retired(self, key: ReplicaKey) -> None:
        """Notes that a replica is to stop. The holder of a deleted workload reads that on the chain, and needs no prompt."""
        lease = self._leases.get(key)
        if lease is None or not lease.renewed or lease.status.phase in ("Succeeded", "Failed"):
            return
        if find_workload(self.local.view, key.object_id) is not None:
            self._to_prompt.append(lease)

    def prompt_retired(self) -> Effects:
        """Sends the holder of each newly retired replica its proof of placement.

        The holder answers with a renewal, and the reply to that tells it to stop, earlier than at its next regular renewal.
        """
        leases = self._to_prompt
        self._to_prompt = []
        return [self.local.send(lease.peer, lease.bound) for lease in leases]

    def notify_again(self, is_acting: Callable[[Shard], bool]) -> Effects:
        """Tells winners again that were not heard yet, or wait for a key or for this node's word that they are alone."""
        now = self.local.now()
        if now < self._due_s:
            return []
        self._due_s = now + self.local.settings.bound_retry_s
        self._key_requests.clear()
        effects: Effects = []
        for key, lease in self._leases.unsettled().items():
            proof = self._proof_for(key, lease.bound.leaf)
            waits = lease.status.reason == reasons.WAITING_FOR_KEY and proof is not None
            waits = waits or (lease.status.reason == reasons.WAITING_FOR_HOLDER and self.local.standby.log_may_lack())
            if (waits or not lease.renewed) and is_acting(shard_of(key.object_id)):
                effects += self._send_proof(lease.bound, proof)
        return effects

    def _proof_for(self, key: ReplicaKey, leaf: Leaf) -> WinnerProof | None:
        """Returns the proof that was kept for this very leaf. Another coordinator's leaf may have the lease by now."""
        kept_for, proof = self._proofs.get(key, (None, None))
        return proof if kept_for == leaf else None

    def _send_proof(self, bound: AnyBound, proof: WinnerProof | None) -> Effects:
        """Sends the proof to the winner; for a confidential workload also its template's key.

        One key opens the template for all replicas that the winner has of a round, so it is asked for once.
        """
        winner = PeerId(bound.leaf.peer)
        effects: Effects = [self.local.send(winner, bound)]
        workload = find_workload(self.local.view, ObjectId(bound.leaf.object_id))
        parts = self.local.parts_of(bound.leaf.epoch)
        if workload is None or not workload.envelope.template or proof is None or parts is None:
            return effects
        if is_guarded_at_home(self.local.view, workload.envelope):  # the winner asks its home nodes itself
            return effects
        if (request_id := (winner, bound.leaf.round, bound.root)) in self._key_requests:
            return effects
        self._key_requests.add(request_id)
        request = proof.key_request(winner, "template", bound)
        committee = parts.key_epoch.committee
        return effects + [self.local.send(PeerId(committee[member - 1]), request) for member in proof.members]
