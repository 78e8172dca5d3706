"""All parts of a whole node that work for a namespace name the same acting home node."""

from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

import pytest

from tests.doubles.api import a_workload
from tests.unit.node.world import HELLO, OPERATOR
from tests.unit.secrecy.access.whole_node import Whole, whole_node
from veil.base.identity import Identity
from veil.base.types import Epoch, Secret
from veil.cluster.mesh.ports import PeerState
from veil.features.autoscaling.capability import AutoscalingCapability
from veil.features.backups.capability import BackupCapability
from veil.features.gitops.capability import GitOpsCapability
from veil.features.web_sites.capability import SitesCapability
from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, DemandEnvelope, demand_id, encode_envelope, object_id
from veil.model.wire.presence import Presence
from veil.node.duties import Duties
from veil.node.parts.forward_references import Duty
from veil.node.waking import woken_by_mesh

FIRST = Identity(Secret(b"f" * 32))


@pytest.fixture
async def whole(tmp_path: Path) -> AsyncIterator[Whole]:
    """The node is the second of two home nodes, which the namespace's owner operates. It has not heard the first."""
    async with whole_node(tmp_path) as whole:
        whole.world.transfer(OPERATOR)
        whole.world.register(FIRST, name="first")
        whole.world.homes(FIRST.peer_id, whole.world.identity.peer_id)
        await whole.node.writers.membership.sync()
        yield whole


async def acting_here(whole: Whole) -> dict[str, bool]:
    """Returns for each part whether it holds this node for the acting one."""
    node, writers, workload = whole.node, whole.node.writers, a_workload()
    capabilities: dict[type, Any] = {type(one): one for one in node.capabilities}
    gone = object_id("default", "gone")
    demand = DemandEnvelope(object_id=gone, epoch=1, resources=bytes(32), demand=bytes(32))
    left_over = whole.world.anchor("Demand", demand_id(gone, Epoch(1)), encode_envelope(demand))
    hello, sources = node.state.projection.object(KINDS["Workload"], HELLO), capabilities[GitOpsCapability]._sources
    assert hello is not None
    with (
        patch.object(sources, "_ask", AsyncMock()) as asked,
        patch.object(writers.writer.copies, "complete", AsyncMock(return_value=True)) as copied,
        patch.object(writers.resealing, "_store", Mock(find=Mock(return_value=None))) as supplied,
    ):
        await node.state.acting.sync()
        await sources.sync()
        await writers.replication.sync()
        await writers.resealing._supply_references(hello)
    return {
        "GitSources": not asked.called,
        "copies of contents": copied.called,
        "resealing": supplied.find.called,
        "demands": writers.writer.demands._is_orphan(left_over),
        "endings": writers.endings._acts(workload),
        "replica counts": writers.replica_counts._acts(workload),
        "places of claims": writers.claim_places._acts(workload),
        "autoscalers": capabilities[AutoscalingCapability]._statuses.acts("default"),
        "backups": capabilities[BackupCapability]._supervision._context.acts("default"),
        "certificates": capabilities[SitesCapability]._certificates._acts("default"),
    }


def mesh_has_no_members_yet(whole: Whole) -> None:
    whole.world.mesh.allow({})


def first_is_unheard(whole: Whole) -> None:
    whole.world.mesh.see(FIRST.peer_id, PeerState.SUSPECT, incarnation=0)


def first_is_suspected(whole: Whole) -> None:
    said = encode(Presence(version="0.7.0", dialled="ByPeers"))
    whole.world.mesh.see(FIRST.peer_id, PeerState.SUSPECT, incarnation=1, metadata=said)


def first_is_dead(whole: Whole) -> None:
    whole.world.mesh.see(FIRST.peer_id, PeerState.DEAD, incarnation=1)


def first_is_not_approved(whole: Whole) -> None:
    whole.world.register(FIRST, name="first", status="Pending")
    whole.world.mesh.allow({})


def first_is_removed_and_still_in_the_mesh(whole: Whole) -> None:
    first_is_suspected(whole)
    whole.world.register(FIRST, name="first", status="Gone")


@pytest.mark.parametrize(
    ("situation", "is_here"),
    [
        (mesh_has_no_members_yet, False),
        (first_is_unheard, False),
        (first_is_suspected, False),
        (first_is_dead, True),
        (first_is_not_approved, True),
        (first_is_removed_and_still_in_the_mesh, True),
    ],
)
async def test_all_parts_name_the_same_node(whole: Whole, situation: Callable[[Whole], None], is_here: bool) -> None:
    situation(whole)
    found = await acting_here(whole)
    assert found == dict.fromkeys(found, is_here)


@pytest.mark.long(in_ci=True)
async def test_the_controllers_list_again_when_the_node_has_read_the_chain_and_begins_to_act(whole: Whole) -> None:
    loop = next(one for one in Duties(whole.node).table if one.name == Duty.ACTING)
    assert (loop.needs_chain, Duty.ACTING in woken_by_mesh(())) == (True, True)
    first_is_dead(whole)
    with patch.object(whole.node.listeners.api, "reset_watches") as reset:
        await loop.work()
    reset.assert_called_once_with()
