"""Names the tables in which a coordinator keeps what it knows of its shards and their replicas."""

from dataclasses import dataclass

from veil.secrecy.placement.coordinator.backlog import Backlog
from veil.secrecy.placement.coordinator.conditions import Conditions
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.site_refusals import SiteRefusals


@dataclass(frozen=True, slots=True, kw_only=True)
class CoordinatorState:
    """Holds the tables. None of them calls a step."""

    local: Local
    shards: Shards
    """Which shards this node coordinates, and whether it has heard enough to place in them."""
    leases: LeaseTable
    """Which node holds which replica."""
    backlog: Backlog
    """Which replicas are wanted, and when each is tried next."""
    conditions: Conditions
    """What users were told of the replicas that wait."""
    sites: SiteRefusals
    """Which sites have refused a workload that names datasets."""
