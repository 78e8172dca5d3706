"""A replica is bound to a node by its leaf in the shard's log, or by two of the shard's coordinators signing that leaf.

The second is for clusters with a state channel, on a chain that is slow or stands (:mod:`veil.secrecy.placement.rules.standby`).
There a container starts as soon as a second coordinator has signed, and its leaf is appended later, together with others. The log
stays the judge: an append that the signers did not know of outranks what they signed.

1. The round's coordinator signs the leaf and asks those of other organisations to countersign.
2. A second coordinator signs if the partials show that winner's mark, it knows no other holder, the log is unchanged since the
   round opened, and it has signed no other live leaf for the replica in this term. It writes the leaf to its journal first.
3. With one countersignature, members release the template's key and the winner starts the container.
4. The leaf goes into the shard's next append, at the latest after 14 terms (half a day); after a standstill, at once.

Under faults:

- No countersignature within ``countersign_s``, or the last holder fell silent: the leaf is appended at once; without signatures
  the winner waits for the policy's finality.
- Another leaf for the replica is appended first: the log outranks signatures, and the first holder stops at its next renewal.
- The term changes, or a reorg removes the append: the signatures still count.
- The winner restarts: running replicas continue; reserved ones wait for the log.

If one coordinator lies, two nodes can start the replica, and an honest coordinator stops one at its next renewal. If two lie,
the third has to hear both holders for that; otherwise both run until the append.
"""

from collections.abc import Collection

from veil.base.caches import object_cache
from veil.base.types import ClusterId, ObjectId, PeerId, Shard, Term
from veil.errors import SignatureInvalid
from veil.model.store.organisations import is_among, organisations_for
from veil.model.wire import compatibility
from veil.model.wire.merkle import is_in
from veil.model.wire.placement.rounds import AnyBound, Bound, Countersignature, Countersigned
from veil.model.wire.signed import verify_signature
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import PROOFS_REMEMBERED, hash_of, leaf_is_appended
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.standby import always_signs

SIGNED_TERMS = 28
"""For how many terms signatures alone bind a replica: a little over a day with terms of an hour.

Leaves gather for one append during the first half. The second half is a margin for a chain that accepts no transactions.
"""


def is_bound(local: Local, bound: AnyBound, *, final: bool = False, sound: bool = False) -> bool:
    """True if the leaf binds its replica to its node, by an append or by two signatures, in this node's own view.

    With ``final``, the binding must be certain enough to start the replica and to give out keys. With ``sound``, the caller has
    checked the hashes and signatures of this very proof before; that result does not depend on the view.
    """
    if isinstance(bound, Bound):
        return leaf_is_appended(local, bound, final=final, sound=sound) and _is_admissible(local, bound)
    is_in_force = (not final or local.standby.log_may_lack()) and _terms_left(local, bound) >= 0
    policy = local.view.policy()
    if policy.channel_standby or (final and compatibility.ENDORSEMENTS.is_in(policy.least_version)):
        is_in_force = is_in_force and is_signed_apart(local.view, bound.signers)
    return is_in_force and is_signed(local, bound, sound=sound)


def is_signed_apart(view: ClusterView, signers: Collection[bytes]) -> bool:
    """True if the signers belong to two organisations, or the cluster has only one."""
    nodes = view.nodes()
    organisations = {nodes.by_peer[PeerId(signer)].organisation for signer in signers if signer in nodes.by_peer}
    return len(organisations) > 1 or all(
        node.organisation in organisations for node in nodes.members.values() if not node.is_small
    )


def _is_admissible(local: Local, bound: Bound) -> bool:
    """True if an appended leaf is in its own shard, and names a node that its workload admitted then.

    A coordinator can append what no round decided. Later changes of a namespace's list move no replica, so they do not count.
    Where leaves are always signed first, the append can be half a day later, so there only the workload's own list counts.
    """
    view = local.view
    object_id = ObjectId(bound.leaf.object_id)
    if bound.shard != shard_of(object_id):
        return False
    workload = find_workload(view, object_id)
    log_row = view.log_at(bound.shard, bound.sequence)
    if workload is None or workload.generation != bound.leaf.generation or log_row is None:
        return True
    organisations = organisations_for(view, workload.envelope, before=0 if always_signs(view) else log_row.block)
    return not organisations or is_among(view.nodes().by_peer.get(PeerId(bound.leaf.peer)), organisations)


def rank_of(bound: AnyBound) -> tuple[int, int, bytes]:
    """Returns a sort key for the leaves of one replica: the greater one counts, which is that of the later append.

    A leaf that is only signed ranks right after the last append that its signers knew. Of two such leaves, that of the later term
    ranks higher. Two in one term mean that a signer lied, or that the first one's holder was given up: coordinators remember that
    until the second is appended.
    """
    if isinstance(bound, Bound):
        return bound.sequence, 0, hash_of(bound.leaf)
    return bound.after, 1 + bound.term, hash_of(bound.leaf)


def is_overdue(local: Local, signed: Countersigned) -> bool:
    """True if a signed leaf has to be appended now: its signatures have used half of their validity, or the gate refuses them."""
    return 2 * _terms_left(local, signed) <= _terms_valid(local, signed) or not is_signed_apart(local.view, signed.signers)


def _terms_left(local: Local, signed: Countersigned) -> int:
    return _terms_valid(local, signed) - local.view.terms_since(Term(signed.term))


def _terms_valid(local: Local, signed: Countersigned) -> int:
    """Returns for how many terms the signatures bind. It is 1 if their term had no members, because any node could sign then."""
    return SIGNED_TERMS if local.view.term_members(signed.term) else 1


def is_signed(local: Local, signed: Countersigned, *, sound: bool = False) -> bool:
    """True if two of the shard's coordinators in that term have signed it, however long ago. ``sound``: see :func:`is_bound`."""
    shard = Shard(signed.shard)
    term = Term(signed.term)
    return (
        shard == shard_of(ObjectId(signed.leaf.object_id))
        and all(local.ranking.may_have_signed(PeerId(signer), shard, term) for signer in signed.signers)
        and (sound or _is_sound(signed, local.cluster))
    )


@object_cache(PROOFS_REMEMBERED)
def _is_sound(signed: Countersigned, cluster: ClusterId) -> bool:
    """True if two different nodes signed, both signatures hold, and the proof leads from the leaf to the signed root."""
    statement = Countersignature(shard=signed.shard, term=signed.term, after=signed.after, root=signed.root)
    if signed.signers[0] == signed.signers[1] or not is_in(hash_of(signed.leaf), signed.proof, signed.root):
        return False
    try:
        for signer, signature in zip(signed.signers, signed.signatures, strict=True):
            verify_signature(signature, cluster, statement, by=PeerId(signer))
    except SignatureInvalid:
        return False
    return True
