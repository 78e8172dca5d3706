"""Checks one node's claim to a replica against the chain and the committee's signatures. All roles go by these rules.

Nodes of 0.8.0 neither give nor show endorsements, and a liar can call itself one. So a claim needs them only where the cluster's
least version has them.
"""

from dataclasses import dataclass
from itertools import islice

from msgspec import msgpack

from veil.base.caches import add_object_cache
from veil.base.types import ClusterId, ObjectId, PeerId
from veil.errors import SignatureInvalid
from veil.model.store.envelopes import envelope_of
from veil.model.store.organisations import is_among, organisations_for
from veil.model.wire import compatibility
from veil.model.wire.codec import sha256
from veil.model.wire.objects import Envelope
from veil.model.wire.placement.endorsements import UNENDORSED, Endorsement, Endorsements
from veil.model.wire.placement.rounds import AnyBound, Bound, Leaf
from veil.model.wire.signed import verify_signature
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound, is_signed_apart
from veil.secrecy.placement.log.leaves import hash_of
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.eligibility import WORKLOAD
from veil.secrecy.placement.rules.home import own_nodes, stays_at_home

SIGNATURES_REMEMBERED = 200_000
"""How many right signatures are kept, because claims are checked again and again: about 30 MB at most."""

_right_signatures: set[bytes] = set()
"""Their digests. An arbitrary one makes room: claims come in a circle, so the oldest is the one that is needed next."""
add_object_cache(_right_signatures.clear)


@dataclass(frozen=True, slots=True)
class ReplicaClaim:
    """Holds what a node shows to prove that it holds a replica. None of it is checked yet."""

    bound: AnyBound
    endorsements: Endorsements = UNENDORSED

    @property
    def leaf(self) -> Leaf:
        return self.bound.leaf


def needs_endorsements(view: ClusterView) -> bool:
    """True if all nodes of the cluster give and show endorsements."""
    return compatibility.ENDORSEMENTS.is_in(view.policy().least_version)


def workload_of(view: ClusterView, object_id: bytes) -> Envelope | None:
    """Returns a workload's envelope, also while it is being deleted."""
    row = view.object(WORKLOAD, ObjectId(object_id))
    return envelope_of(row) if row is not None else None


def is_listed(view: ClusterView, peer: bytes, object_id: bytes) -> bool:
    """True if ``peer`` is a member that the owner's present list of organisations admits. A deleted workload has no list."""
    node = view.nodes().members.get(PeerId(peer))
    workload = workload_of(view, object_id)
    if node is None or workload is None:
        return node is not None
    if stays_at_home(view, workload) and peer not in own_nodes(view, workload.object_id):
        return False
    return is_among(node, organisations_for(view, workload))


def endorsing_homes(view: ClusterView, leaf: Leaf) -> tuple[PeerId, ...]:
    """Returns the home nodes if the signature of one is enough for ``leaf``.

    That is so on the owner's nodes, for a workload that was sealed without shares. It stays so once a committee has got some, so
    that its replicas go on.
    """
    workload = workload_of(view, leaf.object_id)
    if workload is None or not workload.unshared or leaf.peer not in own_nodes(view, workload.object_id):
        return ()
    return tuple(home for home in view.homes(workload.object_id) if home in view.nodes().members)


def endorsement_of(view: ClusterView, leaf: Leaf) -> Endorsement | None:
    """Returns what members sign for ``leaf``; None if the chain has no such workload."""
    workload = workload_of(view, leaf.object_id)
    if workload is None:
        return None
    return Endorsement(leaf=hash_of(leaf), uid=workload.uid, life=view.life(ObjectId(leaf.object_id)))


def is_endorsed(local: Local, claim: ReplicaClaim) -> bool:
    """True if a threshold of one committee has signed the leaf: that takes as many organisations as decrypting does.

    One of :func:`endorsing_homes` is enough too.
    """
    statement = endorsement_of(local.view, claim.leaf) if claim.endorsements.signatures else None
    if statement is None:
        return False
    signatures = dict(claim.endorsements.signatures)
    for members, threshold in (*local.recent_committees(), (endorsing_homes(local.view, claim.leaf), 1)):
        signers = sorted(signatures.keys() & members)
        right = (signer for signer in signers if has_signed(local.cluster, statement, PeerId(signer), signatures[signer]))
        if len(list(islice(right, threshold))) >= threshold:
            return True
    return False


def has_signed(cluster: ClusterId, statement: Endorsement, member: PeerId, signature: bytes) -> bool:
    """True if ``signature`` is the member's under ``statement``."""
    name = sha256(msgpack.encode((cluster, statement, member, signature)))
    if name in _right_signatures:
        return True
    try:
        verify_signature(signature, cluster, statement, by=member)
    except SignatureInvalid:
        return False
    if len(_right_signatures) >= SIGNATURES_REMEMBERED:
        _right_signatures.pop()
    _right_signatures.add(name)
    return True


def is_proven(local: Local, claim: ReplicaClaim) -> bool:
    """True if the committee has endorsed the claim, or the cluster does not require that."""
    return not needs_endorsements(local.view) or is_endorsed(local, claim)


def is_plausible(local: Local, bound: AnyBound) -> bool:
    """True if a round can have made the leaf, as far as the chain shows, and its node passes :func:`is_listed`."""
    view = local.view
    leaf = bound.leaf
    row = view.object(WORKLOAD, ObjectId(leaf.object_id))
    if row is None or envelope_of(row) is None or not 0 < leaf.generation <= row.template_generation:
        return False
    if not is_bound(local, bound) or not is_listed(view, leaf.peer, leaf.object_id):
        return False
    if isinstance(bound, Bound):
        return True
    follows_log = bound.after == 0 or view.log_at(bound.shard, bound.after) is not None
    return view.policy().has_channel and follows_log and is_signed_apart(view, bound.signers)
