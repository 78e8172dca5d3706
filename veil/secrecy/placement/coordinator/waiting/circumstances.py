"""Collects what the outcome of an attempt depends on, beside capacities. When it changes, trying again makes sense."""

from dataclasses import dataclass

from veil.base.types import PeerId, ReplicaKey
from veil.model.wire.objects import DemandEnvelope
from veil.secrecy.placement.coordinator.waiting.search import NODES_WATCHED_MAX
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.company import has_company, permissions_of, strangers_of
from veil.secrecy.placement.rules.eligibility import eligible_nodes, find_demand, find_workload
from veil.secrecy.placement.rules.groups import group_size, places_with
from veil.secrecy.placement.site_refusals import SiteRefusals


@dataclass(frozen=True, slots=True, kw_only=True)
class AttemptCircumstances:
    """Holds values that are only compared. The defaults are those of a workload that this node has not read."""

    epoch: int
    demand: DemandEnvelope | None
    decision_limit: int
    permissions: frozenset[tuple[object, ...]] | None = None
    """The eligible nodes, and what each permits the workload; None if they are too many to watch."""
    has_company: bool = False
    strangers: set[PeerId] | None = None
    """The nodes of other organisations that gave no permission; None unless the workload keeps its replicas apart."""
    group_size: int = 0
    site_revisions: frozenset[tuple[PeerId, tuple[int, ...]]] | None = None
    data_places: tuple[object, ...] = ()


def circumstances_of(local: Local, sites: SiteRefusals, key: ReplicaKey) -> AttemptCircumstances:
    view = local.view
    epoch = local.epoch.key_epoch.epoch if local.epoch else 0
    demand = find_demand(view, key.object_id, epoch) if local.epoch else None
    decision_limit = view.decision_limit(key.object_id)
    workload = find_workload(view, key.object_id)
    if workload is None:
        return AttemptCircumstances(epoch=epoch, demand=demand, decision_limit=decision_limit)
    envelope = workload.envelope
    eligible_peers = frozenset(eligible_nodes(view, envelope))
    return AttemptCircumstances(
        epoch=epoch,
        demand=demand,
        decision_limit=decision_limit,
        permissions=permissions_of(view, workload, eligible_peers) if len(eligible_peers) <= NODES_WATCHED_MAX else None,
        has_company=has_company(view, key.object_id, envelope),
        strangers=strangers_of(view, key.object_id) if envelope.apart else None,
        group_size=group_size(envelope) if envelope.together else 0,
        site_revisions=sites.rule_revisions(workload),
        data_places=places_with(workload, key.replica),
    )
