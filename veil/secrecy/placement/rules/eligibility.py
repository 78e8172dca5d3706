"""Every node computes from the chain which nodes a round is about, in which order, and by which circuit.

The order comes from a *beacon*: a hash of the round's ID and of the block in which the workload's template last changed. A tie
falls to the node that comes first in it, so no coordinator can choose whom a tie favours once the round is named. A
``DrawnOpen`` is ordered by a lot instead (:func:`veil.secrecy.placement.rules.draws.places_of`).

Everywhere in placement a replica's generation is the template's (:class:`veil.model.store.rows.ObjectRow`): scaling makes a new
generation of the workload and leaves its replicas, their rounds, leaves and leases alone.
"""

import hashlib
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace

from msgspec import structs

from veil.base.types import Generation, ObjectId, PeerId, ReplicaKey, RoundId
from veil.errors import WireInvalid
from veil.model.manifest.ending import WorkOutcome
from veil.model.store.envelopes import demand_in
from veil.model.store.organisations import is_among, organisations_for
from veil.model.store.rows import NodeRow
from veil.model.wire.datasets import DatasetOffer
from veil.model.wire.nodes import CircuitInfo, KeyEpoch, Profile, labels_digest
from veil.model.wire.objects import KINDS, DemandEnvelope, Envelope, demand_id, read_envelope
from veil.model.wire.placement_rules import matches
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.home import own_nodes, stays_at_home
from veil.secrecy.placement.rules.ranking import ACTIVE

WORKLOAD = KINDS["Workload"]
DEMAND = KINDS["Demand"]


@dataclass(frozen=True, slots=True)
class AnchoredWorkload:
    """Holds a workload as the chain has it now.

    ``envelope`` is the newest, with the replicas that are wanted now. ``generation`` is the one in which its template last
    changed, ``block`` and ``seed`` the number and the hash of that generation's block.
    """

    object_id: ObjectId
    envelope: Envelope
    generation: Generation
    owner: str
    block: int
    seed: bytes

    @property
    def has_ended(self) -> bool:
        """True if the chain says that this work is over."""
        ended = self.envelope.steering.ended
        return ended is not None and WorkOutcome(*ended).covers(self.generation, self.envelope.replicas)


def find_workload(view: ClusterView, object_id: ObjectId) -> AnchoredWorkload | None:
    """Returns the workload as the chain has it; None if there is none, it is being deleted, or its envelope cannot be read."""
    row = view.object(WORKLOAD, object_id)
    if row is None or row.deleting:
        return None
    try:
        envelope = view.with_annex(read_envelope(row.envelope))
    except WireInvalid:
        return None
    return AnchoredWorkload(object_id, envelope, row.template_generation, row.owner, row.template_block, row.template_block_hash)


def is_over(view: ClusterView, object_id: ObjectId) -> bool:
    """True if the chain says that the workload's work is over."""
    workload = find_workload(view, object_id)
    return workload is not None and workload.has_ended


def keeps_finished(view: ClusterView, key: ReplicaKey) -> bool:
    """True if the work is over, and this replica of it stays for its logs if it has finished."""
    workload = find_workload(view, key.object_id)
    if workload is None or not workload.has_ended or workload.envelope.steering.stopping:
        return False
    return key.generation == workload.generation and key.replica < workload.envelope.replicas


def runs_once(view: ClusterView, object_id: ObjectId) -> bool:
    """True if a replica of the workload that may have begun gets no second node."""
    workload = find_workload(view, object_id)
    return workload is not None and workload.envelope.steering.once


def find_demand(view: ClusterView, object_id: ObjectId, epoch: int) -> DemandEnvelope | None:
    """Returns the demand that the chain holds of a workload in ``epoch``; None when there is none."""
    row = view.object(DEMAND, demand_id(object_id, epoch))
    demand = demand_in(row) if row is not None and not row.deleting else None
    return demand if demand is not None and (demand.object_id, demand.epoch) == (object_id, epoch) else None


def is_guarded_at_home(view: ClusterView, envelope: Envelope) -> bool:
    """True if the committee of the active epoch has no shares of the workload's keys, because only home nodes got these."""
    if not envelope.unshared:
        return False
    epoch = view.active_epoch()
    demand = find_demand(view, envelope.object_id, epoch.epoch) if epoch is not None else None
    return demand is None or demand.resources != envelope.resources or not demand.shared_resources


def guarding_homes(view: ClusterView, object_id: bytes) -> tuple[PeerId, ...]:
    """Returns the workload's home nodes if they guard it; none where the committee does."""
    workload = find_workload(view, ObjectId(object_id))
    is_guarded = workload is not None and is_guarded_at_home(view, workload.envelope)
    return view.homes(ObjectId(object_id)) if is_guarded else ()


def find_workload_in_epoch(view: ClusterView, object_id: ObjectId, epoch: int) -> AnchoredWorkload | None:
    """Returns what :func:`find_workload` does, with an envelope that names the sealed parts for the committee of ``epoch``."""
    workload = find_workload(view, object_id)
    demand = find_demand(view, object_id, epoch)
    if workload is None or demand is None or demand.resources != workload.envelope.resources:
        return workload
    if is_guarded_at_home(view, workload.envelope):
        return workload
    resources = demand.shared_resources or workload.envelope.resources
    template = workload.envelope.template
    envelope = structs.replace(workload.envelope, resources=resources, template=template and (demand.shared_template or template))
    return replace(workload, envelope=envelope)


def eligible_nodes(view: ClusterView, envelope: Envelope, *, of_any_organisation: bool = False) -> set[PeerId]:
    """Returns the nodes that a round may ask: the selected ones that have approved the owner for all its datasets."""
    nodes = selected_nodes(view, envelope, of_any_organisation=of_any_organisation)
    if not of_any_organisation and stays_at_home(view, envelope):
        nodes &= own_nodes(view, envelope.object_id)
    return nodes & approving_sites(view, envelope) if envelope.datasets else nodes


def approving_sites(view: ClusterView, envelope: Envelope) -> set[PeerId]:
    """Returns the nodes that have approved the workload's owner for each of its datasets; none for a workload without any."""
    if not envelope.datasets:
        return set()
    accounts = view.asker(envelope.object_id).accounts
    offers = {row.peer: _offers(row, envelope) for row in view.nodes()}
    return {
        peer
        for peer, site_offers in offers.items()
        if all(offer is not None and offer.approves(accounts) for offer in site_offers)
    }


def _offers(row: NodeRow, envelope: Envelope) -> list[DatasetOffer | None]:
    return [row.info.offers.dataset(digest) if row.info is not None else None for digest in envelope.datasets]


def selected_nodes(view: ClusterView, envelope: Envelope, *, of_any_organisation: bool = False) -> set[PeerId]:
    """Returns the proven, Active nodes (not cordoned or marked down) with every selected label and only tolerated taints.

    Their labels also match the node affinity, and they have all of the workload's datasets. Where the workload asks for vouched
    labels, an administrator must vouch for all labels that the node has. They belong to the organisations that may run it.
    """
    organisations = () if of_any_organisation else organisations_for(view, envelope)
    rows = view.nodes()
    labels = envelope.selected_labels
    tolerations = envelope.tolerations

    def select() -> Iterator[PeerId]:
        active = (row for row in rows if row.proven and row.status == ACTIVE and row.down_incarnation is None)
        return (row.peer for row in active if _is_selected(row, envelope, organisations))

    criteria = (organisations, labels, tolerations, envelope.node_affinity, envelope.datasets, envelope.vouched_labels)
    return set(rows.derived(("selected", repr(criteria)), lambda: frozenset(select())))


def selected_members(view: ClusterView, envelope: Envelope) -> set[PeerId]:
    """Returns :func:`selected_nodes`, and the members that would be among them if they were not cordoned or down."""
    organisations = organisations_for(view, envelope)
    members = (row for row in view.nodes() if row.proven and row.status in (ACTIVE, "Cordoned"))
    return {row.peer for row in members if _is_selected(row, envelope, organisations)}


def _is_selected(row: NodeRow, envelope: Envelope, organisations: Collection[bytes]) -> bool:
    return (
        envelope.selected_labels.items() <= row.labels.items()
        and row.taints.items() <= envelope.tolerations.items()
        and matches(envelope.node_affinity, row.labels)
        and None not in _offers(row, envelope)
        and is_among(row, organisations)
        and (not envelope.vouched_labels or is_vouched(row))
    )


def is_vouched(row: NodeRow) -> bool:
    """True if an administrator, not the node's own operator, vouches for exactly the labels that the node says it has."""
    by_another = bool(row.vouched) and row.vouched_by != row.operator
    return by_another and row.info is not None and labels_digest(row.info.all_labels) == row.vouched


def beacon_order(seed: bytes, round: RoundId, peers: Collection[PeerId]) -> tuple[PeerId, ...]:
    prefix = b"veil/beacon.1" + hashlib.sha256(seed + round).digest()
    return tuple(sorted(peers, key=lambda peer: hashlib.sha256(prefix + peer).digest()))


def circuit_of(epoch: KeyEpoch, name: str) -> CircuitInfo | None:
    """Returns the circuit that the epoch registers under ``name``."""
    return next((circuit for circuit in epoch.circuits if circuit.name == name), None)


def choose_circuit(epoch: KeyEpoch, profile: Profile, *, candidates: int, replicas: int, marks: int = 1) -> CircuitInfo | None:
    """Returns the profile's smallest circuit that takes all candidates, else its largest; None if there is none.

    Several replicas take one that puts the candidates in an order, where there is one. For a single replica that would tell more
    than is needed. An epoch that seals its marks goes by ``marks`` instead: it takes the circuit with the most marks, up to that
    number.
    """
    if epoch.seals_marks:
        marking = _marking_circuits(epoch, profile, candidates)
        return marking[max(step for step in marking if step <= marks)] if marking else None
    circuits = [circuit for circuit in epoch.circuits if circuit.profile == profile]
    ordering = [circuit for circuit in circuits if circuit.shape != "choose"]
    circuits = ordering if replicas > 1 and ordering else [circuit for circuit in circuits if circuit.shape == "choose"]
    return _smallest(circuits, candidates)


def mark_steps(epoch: KeyEpoch, profile: Profile, candidates: int) -> list[int]:
    """Returns the numbers of marks that a round of so many candidates can ask for, ascending; [1] if there is no choice."""
    return sorted(_marking_circuits(epoch, profile, candidates)) or [1]


def marks_asked(circuit: CircuitInfo, candidates: int) -> int:
    """Returns how many marks the circuit asks for among so many candidates: an empty place gets none."""
    return min(circuit.marks, max(1, candidates))


def _marking_circuits(epoch: KeyEpoch, profile: Profile, candidates: int) -> dict[int, CircuitInfo]:
    """Returns the circuits for so many candidates by their number of marks.

    All have one size, so the number of marks has no influence on which nodes are drawn. Of several that mark every fitting
    candidate, the one for all that fit is the cheapest.
    """
    choosing = _smallest(
        [circuit for circuit in epoch.circuits if (circuit.profile, circuit.shape) == (profile, "choose")], candidates
    )
    if choosing is None:
        return {}
    tops = [circuit for circuit in epoch.circuits if (circuit.shape, circuit.candidates) == ("top", choosing.candidates)]
    return {marks_asked(top, candidates): top for top in sorted(tops, key=lambda top: top.marks)} | {1: choosing}


def _smallest(circuits: Collection[CircuitInfo], candidates: int) -> CircuitInfo | None:
    by_size = sorted(circuits, key=lambda circuit: (circuit.candidates, circuit.name))
    return next((circuit for circuit in by_size if circuit.candidates >= candidates), by_size[-1] if by_size else None)


def candidates_of(seed: bytes, round: RoundId, peers: Collection[PeerId], circuit: CircuitInfo) -> tuple[PeerId, ...]:
    """Returns the candidates of a round: all of ``peers``, or as many as the circuit takes, in the order of the beacon."""
    return beacon_order(seed, round, peers)[: circuit.candidates]
