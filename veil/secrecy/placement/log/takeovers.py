"""Decides when a new replica may take the room that another one left on its node. All roles go by these rules.

A takeover asks no node about room: the node has kept the room of a replica that ended, and the new one is no larger. So it tells
nothing about the node's load, and costs no decision. It gives the node nothing that a lie about its room would not. The kept room
is a *place*, and the workload that may take it is its *heir*.

1. The coordinator signs a ``Takeover``, which names the old leaf of each place, and sends it to their node.
2. The node checks that it still keeps these places for that workload, and passes the takeover on to the committee.
3. A member gives its share of the resources' key if the leaf is in the log, and belongs to the workload itself, to the run that
   names it (``veil.dev/next-run``), or to a pool of its namespace. The node has to be eligible, and the replica without a holder.
   A place serves one replica.
4. The node accepts if the replica is no larger than the place, whatever else it has free. From there on it is a winner like any
   other.

The coordinator keeps the takeover in place of a transcript, and an audit names the earlier append. Its check is ``skipped`` once
the pool or the earlier run is gone.

A ``HomeOffer`` is a takeover without places, and goes the same way. Its ground is that the node is the owner's
(:mod:`veil.secrecy.placement.rules.home`), which the node, each giver of a key and a second coordinator read from the chain. The
node accepts what it has room for, as it does after a mark. A lying coordinator can so prefer the owner's nodes, and no others.
"""

from collections.abc import Collection, Hashable
from dataclasses import astuple
from operator import le

from veil.base.types import ClusterId, Digest, Figures, ObjectId, PeerId, RoundId, namespace_of
from veil.errors import Untrusted, WireInvalid
from veil.model.wire import compatibility
from veil.model.wire.codec import canonical, encode, sha256
from veil.model.wire.objects import Envelope, object_id
from veil.model.wire.placement.home import HomeOffer
from veil.model.wire.placement.next_run import LABEL_NEXT_RUN
from veil.model.wire.placement.rounds import Bound, Leaf, Open
from veil.model.wire.placement.takeovers import Takeover
from veil.model.wire.signed import Signed
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound
from veil.secrecy.placement.log.leaves import hash_of
from veil.secrecy.placement.messages import read_signed
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, eligible_nodes, find_workload
from veil.secrecy.placement.rules.groups import is_group
from veil.secrecy.placement.rules.home import knows_work_at_home, own_nodes
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.standby import always_signs

POOL_MAX_S = 120.0
"""How long a pool may hold its places."""

SMALL = Figures(cpu_milli=1000, memory_bytes=2 << 30, disk_bytes=4 << 30, gpu_count=0)
"""The largest replica that shares a pool, or whose place waits for a next run. Beyond it, room matters more than a decision."""


def are_allowed(view: ClusterView) -> bool:
    """True if all nodes know takeovers. Where leaves are always signed a decision is faster, because it waits for no block."""
    return compatibility.TAKEOVERS.is_in(view.policy().least_version) and not always_signs(view)


def can_take_over(envelope: Envelope) -> bool:
    """True unless the workload's replicas are placed with regard to each other."""
    return not (is_group(envelope) or envelope.apart or envelope.pool)


def constraints_of(envelope: Envelope) -> Hashable:
    """Returns what a workload asks of its nodes. A place goes only to a replica that asks the same, so a change takes effect."""
    selection = (canonical(envelope.selected_labels), canonical(envelope.tolerations), repr(envelope.node_affinity))
    trust = (envelope.vouched_labels, envelope.datasets, envelope.listed_organisations)
    return envelope.policy, envelope.region, envelope.anti_affinity, selection, trust


def fits_place(replica: Figures, place: Figures) -> bool:
    return all(map(le, astuple(replica), astuple(place)))


def next_run_of(workload: AnchoredWorkload) -> ObjectId | None:
    """Returns the workload that gets the places of ``workload``'s replicas once they have succeeded, if it names one."""
    name = workload.envelope.labels.get(LABEL_NEXT_RUN)
    return object_id(workload.envelope.namespace, name) if name else None


def has_more_to_run(envelope: Envelope) -> bool:
    """True if the workload is a Job whose replicas run one after the other on any node, and that has not ended."""
    steering = envelope.steering
    is_open = steering.ended is None and not steering.every_node
    return is_open and bool(steering.parallelism) and envelope.replicas > (steering.parallelism or 0)


def is_left_to(view: ClusterView, place: Bound, heir: ObjectId) -> bool:
    """True if ``heir`` may take the place: it is its own, its previous run's, or that of a place pool in its namespace."""
    predecessor_id = ObjectId(place.leaf.object_id)
    if predecessor_id == heir:
        return True
    predecessor = find_workload(view, predecessor_id)
    return (
        predecessor is not None
        and namespace_of(predecessor_id) == namespace_of(heir)
        and (predecessor.envelope.pool or next_run_of(predecessor) == heir)
    )


def read_takeover(signed: Signed, cluster: ClusterId) -> tuple[Takeover | HomeOffer, Open]:
    """Returns a takeover, and an equivalent opening whose one candidate is its node. Raises SignatureInvalid, WireInvalid."""
    takeover = read_signed(signed, cluster)
    if not isinstance(takeover, Takeover | HomeOffer):
        raise WireInvalid(f"a {type(takeover).__name__} is no takeover")
    nodes = {takeover.node} if isinstance(takeover, HomeOffer) else {place.leaf.peer for place in takeover.places}
    counts = {len(takeover.replicas), len(set(takeover.replicas))}
    if isinstance(takeover, Takeover):
        counts |= {len(takeover.places), len({hash_of(place.leaf) for place in takeover.places})}
    if len(nodes) > 1 or len(counts) > 1:
        raise WireInvalid("a takeover needs one place for each replica, all on one node")
    return takeover, Open(
        round=RoundId(transcript_of(signed)[:16]),
        shard=shard_of(ObjectId(takeover.object_id)),
        term=takeover.term,
        object_id=takeover.object_id,
        generation=takeover.generation,
        replicas=takeover.replicas,
        epoch=takeover.epoch,
        circuit="",
        demand=bytes(32),
        candidates=tuple(nodes),
        expires_s=takeover.expires_s,
    )


def transcript_of(signed: Signed) -> Digest:
    """Returns the takeover's digest, which its leaves carry in place of the digest of a round's transcript."""
    return sha256(b"veil/takeover.1" + encode(signed))


def has_no_round(leaf: Leaf) -> bool:
    """True if a takeover or a home offer has made the leaf."""
    return leaf.transcript.startswith(leaf.round)


def places_of(takeover: Takeover | HomeOffer) -> dict[int, Bound]:
    """Returns the place that each replica takes over; none for a home offer."""
    return dict(zip(takeover.replicas, takeover.places, strict=True)) if isinstance(takeover, Takeover) else {}


def check_own_node(view: ClusterView, node: PeerId, workload: AnchoredWorkload, replicas: Collection[int]) -> None:
    """Raises Untrusted unless ``node`` may get these replicas because it is their owner's, by this node's own view."""
    if not knows_work_at_home(view):
        raise Untrusted("the cluster's least version has no work at home")
    if max(replicas) >= workload.envelope.replicas:
        raise Untrusted("the chain has fewer replicas")
    if node not in own_nodes(view, workload.object_id):
        raise Untrusted("the node is not the owner's")
    if node not in eligible_nodes(view, workload.envelope):
        raise Untrusted("the node is not eligible")


def check_ground(local: Local, takeover: Takeover | HomeOffer, workload: AnchoredWorkload) -> None:
    """Raises Untrusted unless the workload may go to the takeover's node without a decision, by this node's own view."""
    if isinstance(takeover, HomeOffer):
        check_own_node(local.view, PeerId(takeover.node), workload, takeover.replicas)
    else:
        _check_places(local, takeover, workload)


def _check_places(local: Local, takeover: Takeover, workload: AnchoredWorkload) -> None:
    if not are_allowed(local.view) or not can_take_over(workload.envelope):
        raise Untrusted("the workload needs a decision")
    if max(takeover.replicas) >= workload.envelope.replicas:
        raise Untrusted("the chain has fewer replicas")
    if PeerId(takeover.places[0].leaf.peer) not in eligible_nodes(local.view, workload.envelope):
        raise Untrusted("the node is not eligible")
    if not all(is_left_to(local.view, place, workload.object_id) and is_bound(local, place) for place in takeover.places):
        raise Untrusted("a place is not in the log, or is not left to this workload")
