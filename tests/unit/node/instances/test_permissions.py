"""A tenant hears which permission a waiting replica needs, from whom, and never that room is the cause."""

import itertools
import re
from typing import Any

import pytest
from msgspec import structs

from tests.doubles.api import a_workload
from tests.unit.node.instances.bindings import FIRST
from tests.unit.node.instances.reported import first
from tests.unit.node.world import HELLO, OPERATOR, TEMPLATE, World
from veil.api.fits.trials import trial_of, workload_of
from veil.base.types import Address, Obj
from veil.cli.diagnosis.explanations import Cause, explanation
from veil.cli.diagnosis.why import Diagnosis, of_workload
from veil.cluster.chain.records import organisation_role
from veil.host.agent.machine.consent import Consent
from veil.host.agent.volumes.nfs import NfsMounts
from veil.model.store.rows import NodeRow, OrganisationRow
from veil.model.wire.codec import encode
from veil.model.wire.needs import SHARED, MachineNeeds
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import Body, encode_envelope
from veil.model.wire.offers import NodeOffers
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import Steering, place_of
from veil.node.grants import Grants
from veil.node.instances.permissions import LIKE_FULL, needed_permissions
from veil.node.trial_terms import ClusterTerms

pytestmark = pytest.mark.looptime

CLINIC = Address("0x" + "22" * 20)
CLAIM = Steering(places=("",))
PORT = {"containers": [{"name": "main", "image": "busybox", "ports": [{"containerPort": 80, "hostPort": 8080}]}]}
NO_NODE = ("NoNodeFits", "no eligible node accepts it")


@pytest.fixture
async def world() -> World:
    """The tenant has one node, and the organisation clinic the other."""
    world = await World().start()
    world.register(world.identity, name="own")
    record = OrganisationRow(id=CLINIC, name="clinic", key=CLINIC, seat=world.other.peer_id, joined=1)
    world.write(lambda writer: writer.put_organisation_record(record))
    publish(world)
    await world.namespace(world.identity.peer_id)
    return world


def publish(world: World, **fields: Any) -> None:
    info = NodeInfo(peer=world.other.peer_id, sequence=1, name="theirs", addresses=(), hostname="theirs", **fields)
    row = NodeRow(peer=world.other.peer_id, operator=CLINIC, status="Active", proven=True, info=info, registered_rv=2)
    world.write(lambda writer: writer.put_node(row))


async def refuse(world: World, template: Obj, outcome: tuple[str, str] = NO_NODE, **fields: Any) -> None:
    """Applies a workload, and has the coordinator report ``outcome`` of its replica."""
    body = await world.mesh.put(encode(Body(spec={"template": TEMPLATE | template})))
    world.anchor("Workload", HELLO, encode_envelope(structs.replace(await world.workload(replicas=1), body=body, **fields)))
    await world.reader.sync()
    world.reports.report(HELLO, FIRST, 0, InstanceStatus(phase="Pending", reason=outcome[0], message=outcome[1]))


def why(world: World) -> list[Diagnosis]:
    world.reports.check_permissions()
    world.reports.check_shown()
    world.reports.refresh_workloads()
    return of_workload(world.store.get("Workload", "default", "hello"), world.store.list("Instance"))


@pytest.mark.parametrize("reason", LIKE_FULL)
async def test_every_view_names_the_permission_for_a_claim(world: World, reason: str) -> None:
    await refuse(world, {}, (reason, "no eligible node has room for it"), steering=CLAIM, anti_affinity=True)
    message = (
        f"its claim needs the permission of clinic: the operator adds veil.dev/ask-freely.{OPERATOR}=yes to VEIL_NODE_LABELS "
        "in node.env, and restarts the node"
    )
    (diagnosis,) = why(world)
    assert (diagnosis.cause, diagnosis.message) == (Cause.LEAVE_NEEDED, message)
    assert not re.search("room|less", " ".join(explanation(diagnosis.reason)))
    (event,) = world.store.list("Event")
    for view in (event, first(world)["status"], world.store.get("Workload", "default", "hello")["status"]["conditions"][0]):
        assert (view["reason"], view["message"].endswith(message)) == ("PermissionNeeded", True)


async def test_the_step_that_it_names_gives_the_permission(world: World) -> None:
    await refuse(world, {}, steering=CLAIM)
    publish(world, labels=dict(re.findall(r"adds (\S+)=(\S+)", why(world)[0].message)))
    assert [(diagnosis.reason, diagnosis.message) for diagnosis in why(world)] == [NO_NODE]


@pytest.mark.parametrize(
    ("template", "step"),
    [
        (PORT, "of clinic: the operator adds 8080 to VEIL_HOST_PORTS"),
        ({"hostNetwork": True}, "of clinic: the operator adds VEIL_HOST_NETWORK=yes"),
        ({"hostPID": True}, "of clinic: the operator adds VEIL_HOST_PID=yes"),
        ({"hostIPC": True}, "of clinic: the operator adds VEIL_HOST_IPC=yes"),
        ({"volumes": [{"name": "v", "hostPath": {"path": "/srv"}}]}, "adds /srv to VEIL_HOST_PATHS"),
        ({"volumes": [{"name": "v", "nfs": {"server": "nas", "path": "/a"}}]}, "no other organisation's node permits an nfs"),
    ],
)
async def test_each_part_of_a_machine_has_its_step(world: World, template: Obj, step: str) -> None:
    await refuse(world, template)
    assert step in why(world)[0].message


async def test_a_permission_is_named_exactly_where_the_node_would_refuse(world: World) -> None:
    envelope = await world.workload()
    asked = [MachineNeeds(shared=(field,)) for field in SHARED] + [MachineNeeds(ports=((port, "TCP"),)) for port in range(79, 83)]
    for network, pid, ipc in itertools.product((False, True), repeat=3):
        publish(world, offers=NodeOffers(network=network, pid=pid, ipc=ipc, ports=((80, 81),)))
        consent = Consent(network=network, pid=pid, ipc=ipc, ports=(range(80, 82),))
        grants = Grants(consent, paths=(), nfs=NfsMounts({}), owns=lambda workload: False)
        for needs in asked:
            assert bool(needed_permissions(world.view, envelope, needs)) != grants.has(HELLO, needs), (consent, needs)


@pytest.mark.parametrize(
    ("template", "outcome", "fields"),
    [
        ({}, NO_NODE, {}),
        ({"volumes": [7]}, NO_NODE, {}),
        (PORT, NO_NODE, {"node_selector": {"kubernetes.io/hostname": "own"}}),
        (PORT, ("QuorumMissing", ""), {}),
    ],
)
async def test_the_reason_stays_where_no_permission_would_help(
    world: World, template: Obj, outcome: tuple[str, str], fields: Obj
) -> None:
    await refuse(world, template, outcome, **fields)
    assert (first(world)["status"]["reason"], first(world)["status"]["message"]) == outcome


@pytest.mark.parametrize(("is_own", "reason"), [(True, "DataStays"), (False, "PermissionNeeded")])
async def test_only_the_node_with_its_data_counts(world: World, is_own: bool, reason: str) -> None:
    place = place_of((world.identity if is_own else world.other).peer_id)
    await refuse(world, {}, ("DataStays", ""), steering=Steering(places=(place,)))
    assert first(world)["status"]["reason"] == reason


async def test_a_trial_that_found_too_few_places_names_the_permission(world: World) -> None:
    trial = trial_of(workload_of(a_workload(template=PORT)), "fits-1", 2).parts
    terms = ClusterTerms(world.view, world.identity.peer_id)
    assert "its hostPort needs the permission of clinic" in terms.needed_permissions(trial, "NoNodeFits")
    assert terms.needed_permissions(trial, "Fits") == ""


async def test_a_workload_of_an_expelled_organisation_says_so_until_it_has_a_new_owner(world: World) -> None:
    world.write(lambda writer: writer.put_council(Address("0x" + "33" * 20)))
    await refuse(world, {})
    assert [diagnosis.reason for diagnosis in why(world)] == ["NoNodeFits"]
    world.write(lambda writer: writer.put_role(organisation_role(OPERATOR), OPERATOR, held=False))
    (diagnosis,) = why(world)
    assert (diagnosis.reason, "was expelled" in diagnosis.message) == ("OwnerDeparted", True)
    world.transfer(CLINIC)
    assert [diagnosis.reason for diagnosis in why(world)] == ["NoNodeFits"]
