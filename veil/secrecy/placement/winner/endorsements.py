"""A holder collects the committee's signatures under its leaves. It keeps them with each binding, and shows them to all roles."""

from veil.base.caches import object_cache
from veil.base.types import PeerId
from veil.model.store.journal import Binding
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.endorsements import SIGNATURES_MAX, UNENDORSED, Endorsements
from veil.model.wire.placement.rounds import read_bound
from veil.secrecy.placement.gate.claims import ReplicaClaim, endorsement_of, endorsing_homes, has_signed
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import PROOFS_REMEMBERED, leaf_of


def claim_of(binding: Binding) -> ReplicaClaim:
    """Returns what this node shows for a binding whose leaf counts."""
    return _read(binding.bound, binding.endorsements)


@object_cache(PROOFS_REMEMBERED)
def _read(bound: bytes, endorsements: bytes) -> ReplicaClaim:
    return ReplicaClaim(read_bound(bound), decode(endorsements, Endorsements) if endorsements else UNENDORSED)


def add_signature(local: Local, binding: Binding, member: PeerId, signature: bytes) -> bytes:
    """Returns the binding's encoded endorsements, with the signature if it is new and right. The oldest make room for it."""
    signatures = claim_of(binding).endorsements.signatures
    statement = endorsement_of(local.view, leaf_of(binding.leaf))
    is_guard = member in local.committee() or member in endorsing_homes(local.view, leaf_of(binding.leaf))
    if statement is None or member in dict(signatures) or not is_guard:
        return binding.endorsements
    if not has_signed(local.cluster, statement, member, signature):
        return binding.endorsements
    return encode(Endorsements(signatures=(*signatures, (member, signature))[-SIGNATURES_MAX:]))
