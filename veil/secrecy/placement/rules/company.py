"""Decides whether a round has *company*: enough nodes of other organisations that its result singles none of them out.

Where a replica goes tells its owner (the *asker*) something about the nodes that it could have gone to. The more nodes a round
asks, the less the owner learns of each. So a workload needs permission to select only a few nodes of other organisations. Their
operators give it by a label, or the registry by a role.

- *Strangers* are the nodes of other accounts that have given no permission.
- *Relatives* are the nodes of the asker's own organisation. They do not count as company, because the asker knows their answer.
- A node that the asker's organisation has handed to another account is both: that account has given no permission, and the asker
  may well know the node's answer. So it is no company for the nodes of other organisations.

A site that has approved an owner for a dataset has given permission for the workloads that mount it, and for no others. A site
without that approval is no candidate of such a workload, so naming a dataset never narrows a round down to strangers.
"""

from collections import Counter
from collections.abc import Collection, Iterable

from msgspec import structs

from veil.base.types import GIVEN, ObjectId, PeerId
from veil.model.store.organisations import organisations_for
from veil.model.store.rows import NodeRow
from veil.model.wire.objects import Envelope
from veil.model.wire.offers import LEAVE_LABEL, NodeOffers
from veil.secrecy.placement.ports import Asker, ClusterView
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, approving_sites, eligible_nodes, find_workload


def has_company(view: ClusterView, object_id: ObjectId, envelope: Envelope) -> bool:
    """True if the workload selects no strangers, at least ``min_candidates`` of them, or all that it could run on.

    Taints reduce the nodes that it could run on, because no workload can put taints on others' nodes. A node affinity selects as
    a selector does, also by leaving nodes out. All its terms count as one selection, because a round asks them together. A list
    of organisations selects too, even if it is the namespace's.
    """
    if not (envelope.selected_labels or envelope.node_affinity or envelope.vouched_labels or organisations_for(view, envelope)):
        return True
    strangers = strangers_of(view, object_id)
    unselective = structs.replace(envelope, node_selector={}, node_affinity=(), runtime_class="", vouched_labels=False)
    chosen = strangers & eligible_nodes(view, envelope)
    askable = strangers & eligible_nodes(view, unselective, of_any_organisation=True)
    return _are_enough(chosen, askable, relatives_of(view, object_id), view.policy().min_candidates)


def keeps_company(
    view: ClusterView, workload: AnchoredWorkload, asked: Iterable[PeerId], certain: Collection[PeerId], *, most: int
) -> bool:
    """True if the round, after its exclusions, asks no strangers or at least the policy's ``min_candidates``.

    Fewer are enough if the circuit has only ``most`` places, or if no more can be asked. The ``certain`` nodes do not count as
    askable: they are left out by their own doing, so the asker knows their answer.
    """
    strangers = strangers_of(view, workload.object_id)
    chosen = strangers.intersection(asked)
    askable = (strangers & eligible_nodes(view, workload.envelope)) - set(certain)
    return _are_enough(chosen, askable, relatives_of(view, workload.object_id), min(view.policy().min_candidates, most))


def enough_strangers_answer(
    view: ClusterView, object_id: ObjectId, asked: Iterable[PeerId], answered: Collection[PeerId]
) -> bool:
    """True unless most of the ``asked`` strangers are silent. One organisation's silence does not count, or it could stop rounds.

    A coordinator can make honest nodes silent, for example by using up their pads, and so narrow a round down to the others.
    """
    strangers = (strangers_of(view, object_id) - relatives_of(view, object_id)).intersection(asked)
    silent = Counter(row.organisation for row in view.nodes() if row.peer in strangers and row.peer not in answered)
    answer_count = len(strangers.intersection(answered))
    return (
        answer_count == 0
        or answer_count >= view.policy().min_candidates
        or answer_count > silent.total() - max(silent.values(), default=0)
    )


def _are_enough(chosen: set[PeerId], askable: set[PeerId], relatives: set[PeerId], least: int) -> bool:
    """True if no stranger is chosen, or at least ``least``, or all askable ones. Relatives count only among themselves."""
    if chosen - relatives:
        chosen = chosen - relatives
        askable = askable - relatives
    return not chosen or len(chosen) >= min(least, len(askable))


def relatives_of(view: ClusterView, object_id: ObjectId) -> set[PeerId]:
    """Returns the nodes that count for the workload's organisation, whichever account operates them."""
    rows = view.nodes()
    own = view.asker(object_id).organisations
    return set(rows.derived(("relatives", own), lambda: frozenset(row.peer for row in rows if row.organisation in own)))


def strangers_of(view: ClusterView, object_id: ObjectId) -> set[PeerId]:
    """Returns the nodes of other organisations than the workload's that have given it no permission."""
    asker = view.asker(object_id)
    if asker.free:
        return set()
    workload = find_workload(view, object_id)
    sites = approving_sites(view, workload.envelope) if workload is not None else set()
    rows = view.nodes()
    unpermitting = rows.derived(
        ("strangers", asker.accounts), lambda: frozenset(row.peer for row in rows if not _is_open_to(row, asker))
    )
    return set(unpermitting) - sites


def may_be_asked_alone(view: ClusterView, object_id: ObjectId, peer: PeerId) -> bool:
    """True if ``peer`` belongs to the workload's organisation, or has given permission."""
    return peer not in strangers_of(view, object_id)


def permissions_of(view: ClusterView, workload: AnchoredWorkload, peers: Iterable[PeerId]) -> frozenset[tuple[object, ...]]:
    """Returns each of ``peers`` with what it publicly permits the workload: to leave data, and to use parts of its machine."""
    strangers = strangers_of(view, workload.object_id) if workload.envelope.steering.leaves_data else set()
    rows = view.nodes().by_peer
    permissions = set[tuple[object, ...]]()
    for peer in peers:
        offers = info.offers if (info := rows[peer].info) is not None else NodeOffers()
        permissions.add((peer, peer not in strangers, offers.network, offers.pid, offers.ipc, offers.nfs, offers.ports))
    return frozenset(permissions)


def _is_open_to(row: NodeRow, asker: Asker) -> bool:
    """True if the node belongs to the asker, or its labels permit the asker to ask it alone."""
    labels = row.info.all_labels if row.info is not None else {}
    permitting = (LEAVE_LABEL, *(f"{LEAVE_LABEL}.{account}" for account in asker.accounts))
    return row.confirmed_operator in asker.accounts or any(labels.get(label) == GIVEN for label in permitting)
