"""Decides which waiting workloads share a pool, how large its places are, and which workload gets which. Pure.

Only workloads that ask the same of their nodes, and whose sizes are close, share one. So a pool goes where each of them could
have gone, and holds little more room than they need.
"""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import astuple, dataclass
from itertools import zip_longest

from veil.base.types import ObjectId, ReplicaKey
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Envelope, Resources
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX, Bound
from veil.secrecy.placement.log.takeovers import SMALL, can_take_over, constraints_of, fits_place
from veil.secrecy.placement.rules.policies import manner_of

WORKLOADS_MIN = 3
"""A pool costs a decision and two transactions, so fewer workloads gain nothing by it."""

PLACES_MAX = 2 * REPLICAS_PER_ROUND_MAX
REPLICAS_MAX = 8
"""A workload with more waiting replicas makes good use of a decision of its own."""

CLOSE_BITS = 2
"""Sizes share a pool if they lie between the same two powers of four."""


@dataclass(frozen=True, slots=True)
class WaitingWorkload:
    """Holds a workload whose replicas ``keys`` wait for the committee."""

    envelope: Envelope
    resources: Resources
    keys: tuple[ReplicaKey, ...]

    @property
    def can_share(self) -> bool:
        envelope = self.envelope
        needs = self.resources.needs
        is_particular = envelope.anti_affinity or envelope.steering.belongs_to_nodes or envelope.datasets or needs.ports
        is_small = fits_place(self.resources.total(), SMALL)
        return can_take_over(envelope) and not is_particular and is_small and len(self.keys) <= REPLICAS_MAX

    @property
    def kind(self) -> Hashable:
        """Returns what the workloads of one pool have in common."""
        sizes = tuple(-(-figure.bit_length() // CLOSE_BITS) for figure in astuple(self.resources.total()))
        return self.envelope.namespace, constraints_of(self.envelope), sizes, len(self.resources.containers)


def pools_of(waiting: Iterable[WaitingWorkload]) -> list[list[WaitingWorkload]]:
    """Returns the workloads of each pool that is worth making."""
    by_kind: dict[Hashable, list[list[WaitingWorkload]]] = {}
    for workload in waiting:
        if not workload.can_share:
            continue
        pools = by_kind.setdefault(workload.kind, [[]])
        if places_of([*pools[-1], workload]) > PLACES_MAX:
            pools.append([])
        pools[-1].append(workload)
    return [pool for pools in by_kind.values() for pool in pools if len(pool) >= WORKLOADS_MIN]


def places_of(workloads: Iterable[WaitingWorkload]) -> int:
    return sum(len(workload.keys) for workload in workloads)


def envelope_for(workloads: Sequence[WaitingWorkload], uid: bytes) -> Envelope:
    """Returns the envelope of their pool, without its resources. It names none of them."""
    first = workloads[0].envelope
    return Envelope(
        kind="Workload",
        namespace=first.namespace,
        name=f"veil-pool-{uid.hex()[:16]}",
        uid=uid,
        pool=True,
        replicas=places_of(workloads),
        policy=first.policy,
        region=first.region,
        node_selector=first.node_selector,
        node_affinity=first.node_affinity,
        tolerations=first.tolerations,
        runtime_class=first.runtime_class,
        vouched_labels=first.vouched_labels,
        organisations=first.listed_organisations,
    )


def size_for(workloads: Sequence[WaitingWorkload]) -> Resources:
    """Returns a place that each of their replicas fits.

    It has as many containers as they do, for a runtime that takes memory for each.
    """
    sizes = [workload.resources.total() for workload in workloads]
    largest = ContainerResources(
        cpu_milli=max(size.cpu_milli for size in sizes),
        memory_bytes=max(size.memory_bytes for size in sizes),
        disk_bytes=max(size.disk_bytes for size in sizes),
    )
    others = {f"c{number}": ContainerResources(memory_bytes=1) for number in range(1, len(workloads[0].resources.containers))}
    return Resources(containers={"c0": largest, **others})


def share_out(workloads: Sequence[WaitingWorkload], places: Iterable[Bound]) -> dict[ObjectId, tuple[Bound, ...]]:
    """Returns the places of each workload: on different nodes if its policy spreads, and else together."""
    by_node: dict[bytes, list[Bound]] = {}
    for place in places:
        by_node.setdefault(place.leaf.peer, []).append(place)
    rows = zip_longest(*by_node.values()) if manner_of(workloads[0].envelope).spread else by_node.values()
    left = [place for row in rows for place in row if place is not None]
    shared: dict[ObjectId, tuple[Bound, ...]] = {}
    for workload in workloads:
        shared[workload.envelope.object_id] = tuple(left[: len(workload.keys)])
        left = left[len(workload.keys) :]
    return {workload_id: share for workload_id, share in shared.items() if share}
