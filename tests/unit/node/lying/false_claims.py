"""The claims that one organisation can make up, and what it sends in each of the peer protocols to have them believed."""

from tests.unit.node.lying.among_liars import RUNNING, WORKLOADS
from tests.unit.secrecy.access.questions import example_with, questions, signed_by
from veil.model.wire.codec import encode
from veil.model.wire.placement.endorsements import Endorsements
from veil.model.wire.placement.holders import EndorsedHolding
from veil.model.wire.placement.renewals import Renewals
from veil.model.wire.placement.rounds import Countersignature, Countersigned, InstanceStatus, MessageBundle, PendingReason, Renew
from veil.model.wire.sealed import pad_to_class
from veil.secrecy.placement.gate.claims import ReplicaClaim
from veil.secrecy.placement.log.leaves import key_of, make_bound
from veil.secrecy.placement.messages import ROUND_MESSAGES
from veil.secrecy.placement.reasons import STOPPED
from veil.secrecy.placement.rules.ranking import shard_of

ENDED = InstanceStatus(phase="Terminating", reason=STOPPED)


def claimant(world, workload):
    """Returns the lying machine with the highest rank in the workload's shard."""
    ranks = world.node.replicas.placement.coordinators_of(workload)
    return next(liar for peer in ranks for liar in world.liars if liar.peer == peer)


def appended(world, **fields):
    return [ReplicaClaim(world.append(world.leaf(claimant(world, workload), workload, **fields))) for workload in WORKLOADS]


def countersigned(world, after):
    claims = []
    for workload in WORKLOADS:
        proof = make_bound(shard_of(workload), 1, [world.leaf(claimant(world, workload), workload)], 0)
        stated = {"shard": proof.shard, "term": world.local.view.term(), "after": after, "root": proof.root}
        signed = [signed_by(world, liar, Countersignature(**stated)) for liar in world.liars[:2]]
        signers, signatures = zip(*((each.signer, each.signature) for each in signed), strict=True)
        claims.append(
            ReplicaClaim(Countersigned(leaf=proof.leaf, proof=proof.proof, signers=signers, signatures=signatures, **stated))
        )
    return claims


def with_all_signatures(world, claim):
    """Adds the signatures of the sixteen machines, their member's twice, and any that the honest member has given."""
    own = world.signatures(claim.leaf, [world.liars[0], *world.liars])
    signatures = (*claim.endorsements.signatures, *own, *world.endorsements_sent(claim.leaf))
    return ReplicaClaim(claim.bound, Endorsements(signatures=signatures))


def claiming(world, liar, claim):
    """Returns the messages that carry the claim, by protocol. The liar ends the replica first, and then holds it."""
    renewals = tuple(signed_by(world, liar, Renew(claim.bound, status)) for status in (ENDED, RUNNING))
    pending = signed_by(world, liar, PendingReason(*key_of(claim.leaf), RUNNING))
    holding = EndorsedHolding(whole=False, added=(claim.bound,), dropped=(), digest=bytes(32), endorsements=(claim.endorsements,))
    return {
        "holders/1": [holding],
        "pending/1": [pending],
        "pending/2": [MessageBundle(messages=(pending,))],
        "renew/1": list(renewals),
        "renewals/1": [Renewals(renewals=renewals)],
        "renewals/2": [pad_to_class(encode(Renewals(renewals=renewals)))],
        "status/1": [world.batch(claim, ENDED), world.batch(claim)],
    }


def all_lies(world, liar, claim):
    """Returns a lying case for each protocol: the claim where it fits, and else the questions of a party that the liar is not."""
    about = key_of(claim.leaf)._asdict() | {"leaf": claim.leaf, "bound": claim.bound, "winner": liar.peer, "epoch": 1}
    of_rounds = tuple(signed_by(world, liar, example_with(kind, **about)) for kind in ROUND_MESSAGES.values())
    lies = claiming(world, liar, claim) | {"round/1": list(of_rounds), "round/2": [MessageBundle(messages=of_rounds)]}
    return lies | {protocol: asked for protocol, asked in questions(world, liar).items() if protocol not in lies}
