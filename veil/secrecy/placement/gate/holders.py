"""The gate says which node holds a replica, and is the only maker of a :class:`veil.secrecy.placement.holder.Holder`.

It admits a claim that passes :mod:`veil.secrecy.placement.gate.claims`, unless the replica has a holder that still answers. That
holder makes way when it stops or asks to be replaced, or when the committee names it a former one
(:mod:`veil.secrecy.placement.gate.contests`). A claim that cannot be checked yet counts for nothing, and is judged again with the
next renewal. One that was admitted is judged again once its verdict lapses (:mod:`veil.secrecy.placement.gate.verdicts`).

The lease table answers another question, whether a replica may be placed again, and gives nothing to any node.
"""

from collections import OrderedDict
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from itertools import takewhile

from veil.base.types import Digest, NamespaceId, ObjectId, PeerId, ReplicaKey
from veil.model.store.organisations import is_among, organisations_of_namespace
from veil.model.wire.steering import is_at
from veil.secrecy.placement.gate.claims import (
    ReplicaClaim,
    is_endorsed,
    is_listed,
    is_plausible,
    is_proven,
    needs_endorsements,
    workload_of,
)
from veil.secrecy.placement.gate.contests import Contests
from veil.secrecy.placement.gate.verdicts import ClaimVerdict, Verdicts
from veil.secrecy.placement.holder import ADMITTED, DataHolder, Holder  # noqa: TID251 - this is the gate
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound, rank_of
from veil.secrecy.placement.log.leaves import hash_of, key_of
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.settings import SILENT_LEASES

RETURN_RENEWALS = 3
"""For how many ``renew_s`` a rival waits for the holder that this node knew before its restart."""


@dataclass(slots=True)
class _Admission:
    holder: Holder
    verdict: ClaimVerdict
    claim: ReplicaClaim
    heard_s: float
    is_moving: bool


class HolderGate:
    """Knows the holders that report to this node. ``before_restart`` has the hashes of the leaves that it last admitted."""

    def __init__(self, local: Local, before_restart: Mapping[ReplicaKey, Digest]) -> None:
        self.local = local
        self.contests = Contests(local)
        self._admitted = OrderedDict[ReplicaKey, _Admission]()
        """In the order in which the holders were last heard."""
        self._verdicts = Verdicts(local)
        self._before_restart = dict(before_restart)
        self._contested_s: dict[ReplicaKey, float] = {}
        self._review_s = 0.0

    def admit(self, sender: PeerId, claim: ReplicaClaim, *, is_moving: bool = False) -> Holder | None:
        """Returns ``sender`` as the replica's holder, or None. ``is_moving``: it wants to be replaced."""
        key = key_of(claim.leaf)
        verdict = self._verdict_on(key, claim) if claim.leaf.peer == sender else None
        if verdict is None or self._is_taken(key, claim):
            return None
        self._verdicts.put(key, verdict)
        self._before_restart.pop(key, None)
        self._contested_s.pop(key, None)
        holder = Holder(proof=ADMITTED, key=key, bound=claim.bound)
        self._admitted[key] = _Admission(holder, verdict, claim, self.local.now(), is_moving)
        self._admitted.move_to_end(key)
        return holder

    def follow_changes(self) -> None:
        """Prepares :meth:`admit_again` for one batch of records, during which the view stays as it is."""
        self._verdicts.follow_changes()

    def admit_again(self, holder: Holder, now: float) -> bool:
        """True if ``holder`` is the replica's last admission, and its claim is proven on the same grounds. It is heard then."""
        admission = self._admitted.get(holder.key)
        if admission is None or admission.holder is not holder:
            return False
        if admission.verdict is not self._verdicts.last_on(holder.key) or not admission.verdict.is_proven:
            return False
        admission.heard_s = now
        self._admitted.move_to_end(holder.key)
        return True

    def is_valid(self, sender: PeerId, claim: ReplicaClaim) -> bool:
        """True if the claim is the sender's own and counts, even if another node has the replica now."""
        return claim.leaf.peer == sender and self._verdict_on(key_of(claim.leaf), claim) is not None

    def has_proof_of(self, claim: ReplicaClaim) -> bool:
        """True if the gate has admitted this very claim, and knows without a new check that it is listed and proven."""
        verdict = self._verdicts.find(key_of(claim.leaf), claim)
        return verdict is not None and verdict.is_proven

    def release(self, sender: PeerId, claim: ReplicaClaim) -> bool:
        """Handles a node's report that it has stopped. True if that leaves the replica without a holder."""
        key = key_of(claim.leaf)
        is_of_another = key in self._admitted and self._admitted[key].claim.leaf != claim.leaf
        if is_of_another or self.admit(sender, claim) is None:
            return False
        self._drop(key)
        return True

    def has_live_holder(self, key: ReplicaKey) -> bool:
        """True if the replica has a holder that was heard of late. The committee uses the same time limit."""
        admission = self._admitted.get(key)
        return admission is not None and self.local.now() - admission.heard_s < self.local.settings.holder_silent_s

    def is_leaving(self, key: ReplicaKey) -> bool:
        """True if the replica's holder wants to be replaced."""
        return key in self._admitted and self._admitted[key].is_moving

    def review(self, *, view_changed: bool) -> tuple[list[ReplicaKey], list[ReplicaKey]]:
        """Drops and returns the holders that have long been silent, and those whose claims have ceased to count."""
        now = self.local.now()
        settings = self.local.settings
        if not view_changed and now < self._review_s:
            return [], []
        self._review_s = now + settings.lease_s
        silent_s = SILENT_LEASES * settings.lease_s
        silent = list(takewhile(lambda key: now - self._admitted[key].heard_s >= silent_s, self._admitted))
        revoked = []
        for key in self._verdicts.lapsed():
            if now - self._admitted[key].heard_s >= silent_s:
                continue
            if (verdict := self._judge(key, self._admitted[key].claim)) is None:
                revoked.append(key)
            else:
                self._verdicts.put(key, verdict)
        for key in (*silent, *revoked):
            self._drop(key)
        return silent, revoked

    def _drop(self, key: ReplicaKey) -> None:
        del self._admitted[key]
        self._verdicts.remove(key)

    def _verdict_on(self, key: ReplicaKey, claim: ReplicaClaim) -> ClaimVerdict | None:
        return self._verdicts.find(key, claim) or self._judge(key, claim)

    def _judge(self, key: ReplicaKey, claim: ReplicaClaim) -> ClaimVerdict | None:
        """Checks the claim in full. Returns None unless it counts."""
        if not self._counts(key, claim):
            return None
        leaf = claim.leaf
        return ClaimVerdict(claim, is_listed(self.local.view, leaf.peer, leaf.object_id) and is_proven(self.local, claim))

    def _counts(self, key: ReplicaKey, claim: ReplicaClaim) -> bool:
        """True if the claim is valid.

        A known holder also counts while this node loads its first key epoch, and while its deleted workload ends.
        """
        local = self.local
        leaf = claim.leaf
        admission = self._admitted.get(key)
        is_known = admission.claim.leaf == leaf if admission else self._before_restart.get(key) == hash_of(leaf)
        is_sound = admission is not None and admission.claim.bound == claim.bound
        if leaf.peer not in local.view.nodes().members or not is_bound(local, claim.bound, sound=is_sound):
            return False
        if not is_known and not local.has_read_chain():  # an old block may have an old list, and need no endorsements
            return False
        if not needs_endorsements(local.view):
            return is_known or is_plausible(local, claim.bound)
        if not is_listed(local.view, leaf.peer, leaf.object_id):
            return False
        if is_known and (not local.recent_committees() or workload_of(local.view, leaf.object_id) is None):
            return True
        return is_endorsed(local, claim) and (is_known or is_plausible(local, claim.bound))

    def _is_taken(self, key: ReplicaKey, claim: ReplicaClaim) -> bool:
        """True if another node has the replica, and answers or may be about to."""
        if (admission := self._admitted.get(key)) is not None:
            is_successor = admission.is_moving and rank_of(claim.bound) > rank_of(admission.claim.bound)
            if is_successor or admission.claim.leaf.peer == claim.leaf.peer or not self.has_live_holder(key):
                return False
            return not (needs_endorsements(self.local.view) and self.contests.is_confirmed(claim.leaf))
        return self._before_restart.get(key) != hash_of(claim.leaf) and self.awaits_holder(key)

    def awaits_holder(self, key: ReplicaKey) -> bool:
        """True if the holder from before this node's restart still has time to report. That time begins with the first call."""
        if key not in self._before_restart:
            return False
        now = self.local.now()
        return now - self._contested_s.setdefault(key, now) < RETURN_RENEWALS * self.local.settings.renew_s


def data_holder(
    view: ClusterView, place: str, namespace: NamespaceId, *, users: Collection[ObjectId], homes: Collection[PeerId]
) -> DataHolder | None:
    """Returns the node at a claim's ``place``, if the owner admits it for one of the workloads that use the claim.

    Here a claim is a PersistentVolumeClaim, and its ``place`` names the node that has its data. A home node has written the place
    from a :class:`Holder`, and the data outlasts that replica. Without ``users`` the namespace's list counts. Home nodes have the
    keys of all backups anyway. A short place that two nodes match names neither.
    """
    nodes = [node for node in view.nodes() if place and node.proven and node.status != "Pending" and is_at(place, node.peer)]
    if len(nodes) != 1 or not nodes[0].is_member:
        return None
    existing_users = [user for user in users if workload_of(view, user) is not None]
    if nodes[0].peer in homes or not needs_endorsements(view):
        is_admitted = True
    elif existing_users:
        is_admitted = any(is_listed(view, nodes[0].peer, user) for user in existing_users)
    else:
        is_admitted = is_among(nodes[0], organisations_of_namespace(view, namespace))
    return DataHolder(proof=ADMITTED, peer=nodes[0].peer) if is_admitted else None
