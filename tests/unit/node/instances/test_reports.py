"""Instances as they are heard of, what placement is asked for, and what the agent is to run."""

import asyncio
import json
from typing import Any

import msgspec
import pytest

from tests.doubles.clocks import HandClock, LoopClock
from tests.unit.node.instances.bindings import FIRST, binding
from tests.unit.node.instances.reported import RUNNING, bound, first, no, yes
from tests.unit.node.world import FIGURES, HELLO, TEMPLATE, World
from veil.api.kinds import WORKLOAD
from veil.api.kubernetes.pods import identity
from veil.api.kubernetes.tables import cell
from veil.base.identity import Identity
from veil.base.types import Address, Generation, ObjectId, ReplicaKey
from veil.model.manifest.schemas import schema
from veil.model.rollout.instance import STOPPED, desired_and_observed, new_instance
from veil.model.rollout.plan import next_step
from veil.model.rollout.pod_identity import changed, ended
from veil.model.rollout.status import workload_status
from veil.model.store.journal import Binding
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body, object_id
from veil.model.wire.peers.containers import ContainerReport
from veil.model.wire.placement.rounds import Countersigned, InstanceStatus
from veil.node.controllers import visible_to_controllers
from veil.node.instances import reports
from veil.node.instances.replicas import (
    BoundTemplates,
    desired_instances,
    drop_foreign_instances,
    ending_replicas,
    wanted_replicas,
)
from veil.node.instances.reports import SILENT_RENEWALS, InstanceReports
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.looptime

SILENT_S = SILENT_RENEWALS * LAN.renew_s


@pytest.fixture
async def world() -> World:
    world = await World().start()
    await world.workload()
    await world.namespace(world.identity.peer_id)
    await world.reader.sync()
    return world


def instances(world: World) -> list[str]:
    return [obj["metadata"]["name"] for obj in world.store.list("Instance")]


async def test_every_home_node_sees_another_pod_when_a_replica_begins_anew(world: World) -> None:
    """Also one that nobody asked to delete it, and where the node that did falls silent."""
    world.register(world.other, name="node-2")
    begun = msgspec.structs.replace(RUNNING, restarts=0)
    later = msgspec.structs.replace(begun, started_s=begun.started_s + 60)
    uids = []
    for peer, status in (
        (world.other, msgspec.structs.replace(begun, phase="Creating", started_s=begun.started_s - 9)),
        (world.other, begun),
        (world.other, msgspec.structs.replace(begun, restarts=1, started_s=begun.started_s + 30)),
        (world.other, later),
        (world.other, later),
        (world.identity, msgspec.structs.replace(later, started_s=later.started_s + 9, restarts=1)),
    ):
        world.reports.report(HELLO, FIRST, 0, status, bound(peer.peer_id))
        uids.append(identity(first(world)))
    assert [uids.index(uid) for uid in uids] == [0, 0, 0, 3, 3, 5], "an init container and a restart are no other pod"


async def test_who_has_seen_the_end_of_a_pod_sees_one_new_one(world: World) -> None:
    world.register(world.other, name="node-2")
    begun = msgspec.structs.replace(RUNNING, restarts=0)
    world.reports.report(HELLO, FIRST, 0, begun, bound(world.other.peer_id))
    old = first(world)
    marks = changed(old["metadata"]["annotations"], ended(old["metadata"]["annotations"], "2026-01-01T00:00:00.5Z"))
    world.store.put({**old, "metadata": {**old["metadata"], "annotations": marks}})
    uid = identity(first(world))
    for status in (begun, msgspec.structs.replace(begun, started_s=begun.started_s + 60)):
        world.reports.report(HELLO, FIRST, 0, msgspec.structs.replace(status, message="late"), bound(world.other.peer_id))
        assert identity(first(world)) == uid != identity(old)


async def test_changes_are_told_as_events(world: World) -> None:
    world.register(world.other, name="node-2")
    for _ in range(3):
        world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    events = {one["reason"]: one for one in world.store.list("Event")}
    assert set(events) == {"Placed", "Restarted", "Running"}
    assert events["Running"]["count"] == 1, "what is as before is no event"
    assert events["Placed"]["involvedObject"]["uid"] == first(world)["metadata"]["uid"]


async def test_the_first_report_makes_the_instance_of_its_workload(world: World) -> None:
    world.register(world.other, name="node-2")
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    made = first(world)
    assert made["metadata"]["labels"]["veil.dev/workload"] == "hello"
    assert made["metadata"]["ownerReferences"][0]["uid"] == world.store.get("Workload", "default", "hello")["metadata"]["uid"]
    assert made["status"]["node"] == "node-2"
    assert made["status"]["placement"]["sequence"] == 7
    assert {entry["type"]: entry["status"] for entry in made["status"]["conditions"]} == {
        "Placed": "True",
        "Ready": "True",
        "DecryptionChecked": "True",
    }


async def test_what_coordinators_have_signed_has_no_place_in_the_log_yet(world: World) -> None:
    leaf = bound(world.other.peer_id).leaf
    signed = Countersigned(
        leaf=leaf, shard=3, term=1, after=6, root=b"o" * 32, proof=(), signers=(b"a" * 32,) * 2, signatures=(b"s" * 64,) * 2
    )
    for one, reason, said in ((signed, "Countersigned", False), (bound(world.other.peer_id), "Appended", True)):
        world.reports.report(HELLO, FIRST, 0, RUNNING, one)
        status = first(world)["status"]
        assert (status["conditions"][0]["reason"], "sequence" in status["placement"]) == (reason, said)


async def test_every_field_of_the_status_is_said(world: World) -> None:
    """A condition lacks only its generation, of which an Instance has one, and the error that a Node's can name."""
    world.register(world.other, name="node-2")
    world.reports.report(HELLO, FIRST, 0, InstanceStatus(phase="Running", restarts=1, started_s=1), bound(world.other.peer_id))
    world.reports.show_containers(ReplicaKey(HELLO, FIRST, 0), world.other.peer_id, [ContainerReport(name="main")])
    said, known = first(world)["status"], schema("Instance")["properties"]["status"]["properties"]
    assert set(said) == set(known)
    assert set(said["placement"]) == set(known["placement"]["properties"])
    assert {*said["conditions"][0], "observedGeneration", "errorClass"} == set(known["conditions"]["items"]["properties"])


@pytest.mark.parametrize("checked", [True, False])
async def test_every_condition_is_produced(world: World, checked: bool) -> None:
    world.register(world.other, name="node-2")

    def shown() -> dict[str, tuple[str, str]]:
        return {entry["type"]: (entry["status"], entry["reason"]) for entry in first(world)["status"]["conditions"]}

    world.reports.report(HELLO, FIRST, 0, InstanceStatus(phase="Pending", reason="NoFeasibleNode"), None)
    assert shown() == {"Placed": ("False", "NoFeasibleNode"), "Ready": ("False", "NoFeasibleNode")}
    placed = bound(world.other.peer_id)
    placed = msgspec.structs.replace(placed, leaf=msgspec.structs.replace(placed.leaf, checked=checked))
    world.reports.report(HELLO, FIRST, 0, RUNNING, placed)
    assert shown() == {
        "Placed": ("True", "Appended"),
        "Ready": ("True", "Running"),
        "DecryptionChecked": ("True", "QuorumAgreed") if checked else ("False", "DecryptionUnchecked"),
    }


async def test_a_status_says_nothing_of_figures(world: World) -> None:
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    text = json.dumps(world.store.list("Instance"))
    assert not any(word in text for word in ("cpu", "memory", str(64 << 20), "salt", (b"s" * 32).hex()))


async def test_a_transition_time_moves_with_the_condition_only(world: World) -> None:
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    before = first(world)["status"]["conditions"]
    later = InstanceStatus(phase="Running", ready=True, restarts=3, observed_s=1_700_000_100)
    world.reports.report(HELLO, FIRST, 0, later, bound(world.other.peer_id))
    assert [entry["lastTransitionTime"] for entry in first(world)["status"]["conditions"]] == [
        entry["lastTransitionTime"] for entry in before
    ]
    world.reports.report(HELLO, FIRST, 0, InstanceStatus(phase="Failed", observed_s=1_700_000_200), bound(world.other.peer_id))
    moved = {entry["type"]: entry["lastTransitionTime"] for entry in first(world)["status"]["conditions"]}
    assert moved["Placed"] == before[0]["lastTransitionTime"]
    assert moved["Ready"] != before[1]["lastTransitionTime"]


async def test_nothing_is_made_of_an_unknown_workload(world: World) -> None:
    world.reports.report(ObjectId(b"x" * 32), FIRST, 0, RUNNING, None)
    assert instances(world) == []


async def test_a_late_renewal_of_a_deleted_workload_brings_no_instance_back(world: World) -> None:
    world.reports.report(HELLO, FIRST, 0, RUNNING, None)
    envelope = world.projection.object(2, HELLO)
    assert envelope is not None
    world.store.delete("Instance", "default", "hello-1-0")
    world.anchor("Workload", HELLO, envelope.envelope, generation=2, deleting=True)
    world.reports.report(HELLO, FIRST, 0, RUNNING, None)
    assert instances(world) == []
    world.forget("Workload", HELLO)
    world.reports.report(HELLO, FIRST, 0, RUNNING, None)
    assert instances(world) == []


async def test_while_a_deleted_workload_ends_its_instances_show_it_and_then_go(world: World) -> None:
    world.reports.report(HELLO, FIRST, 0, RUNNING, None)
    world.forget("Workload", HELLO)
    world.reports.report(HELLO, FIRST, 0, InstanceStatus(phase="Terminating"), None)
    assert first(world)["status"]["phase"] == "Terminating"
    world.reports.on_gone(HELLO, FIRST, 1)
    assert instances(world) == ["hello-1-0"]
    world.reports.on_gone(HELLO, FIRST, 0)
    assert instances(world) == []


async def test_a_replica_that_nobody_asks_for_or_speaks_of_is_forgotten(world: World) -> None:
    for replica in (0, 1):
        world.reports.report(HELLO, FIRST, replica, RUNNING, None)
    world.reports.drop_unheard(no, yes)
    await world.workload(generation=1, replicas=1)
    world.reports.drop_unheard(no, yes)
    assert instances(world) == ["hello-1-0", "hello-1-1"], "its winner says so while it ends"
    await asyncio.sleep(SILENT_S + 1)
    world.reports.drop_unheard(yes, yes)
    assert instances(world) == ["hello-1-0", "hello-1-1"], "where it is coordinated, the controllers decide"
    world.reports.drop_unheard(no, yes)
    assert instances(world) == ["hello-1-0"], "the other one is asked for: it is being placed anew"


@pytest.mark.parametrize(("generation", "replicas"), [(2, 2), (1, 1)], ids=["old template", "high number"])
async def test_a_rollout_does_not_wait_for_a_replica_that_another_coordinator_has_ended(
    world: World, generation: int, replicas: int
) -> None:
    """A coordinator that was cut off still has its object. A replica that restarts in place is Terminating too, and stays."""

    def removed() -> tuple[str, ...]:
        world.reports.drop_unheard(yes, yes)
        return next_step(
            *desired_and_observed(world.store.get("Workload", "default", "hello"), world.store.list("Instance"), 0)
        ).remove

    await world.workload(generation=generation, replicas=replicas)
    await world.reader.sync()
    for replica in range(replicas):
        world.reports.report(HELLO, Generation(generation), replica, RUNNING, bound(world.other.peer_id))
    for _ in range(3):
        world.reports.report(HELLO, FIRST, 1, InstanceStatus(phase="Terminating"), bound(world.other.peer_id))
        await asyncio.sleep(LAN.lease_s - 1)
        assert removed() == (), "its node still reports it"
    await asyncio.sleep(2)
    assert removed() == ("hello-1-1",)


async def test_a_coordinator_does_not_call_running_what_it_has_removed(world: World) -> None:
    """An Instance whose successor has to wait stays until the coordinator has heard every node."""
    for replica in (0, 1):
        world.reports.report(HELLO, FIRST, replica, RUNNING, bound(world.other.peer_id))
    before = first(world)
    world.store.put(before | {"metadata": before["metadata"] | {"deletionTimestamp": "2026-01-01T00:00:00Z"}})
    await asyncio.sleep(SILENT_S + 1)
    world.reports.drop_unheard(yes, yes)
    status = first(world)["status"]
    assert (status["phase"], status["ready"], status["placement"]) == ("Terminating", False, before["status"]["placement"])
    assert world.reports.last_reports_of(HELLO)[FIRST, 0][1] == bound(world.other.peer_id), "it may need its grace period"
    assert world.store.get("Instance", "default", "hello-1-1")["status"]["phase"] == "Running"
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    assert first(world)["status"]["phase"] == "Running", "another coordinator may want it"


@pytest.mark.parametrize(("running", "shown"), [((1, 2), (1, 2)), ((2,), (0, 2))])
async def test_a_home_node_forgets_a_lost_replica_once_higher_numbers_fill_the_count(
    world: World, running: tuple[int, ...], shown: tuple[int, ...]
) -> None:
    world.reports.report(HELLO, FIRST, 0, InstanceStatus(phase="Pending", reason="NodeLost"), None)
    await asyncio.sleep(SILENT_S + 1)
    for replica in running:
        world.reports.report(HELLO, FIRST, replica, RUNNING, bound(world.other.peer_id))
    world.reports.drop_unheard(no, yes)
    assert instances(world) == [f"hello-1-{replica}" for replica in shown]


async def test_a_home_node_does_not_call_running_what_was_silent_for_a_lease(world: World) -> None:
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    world.reports.report(HELLO, FIRST, 1, InstanceStatus(phase="Pending", reason="NoNodeFits"), None)
    await asyncio.sleep(LAN.lease_s + 1)
    world.reports.drop_unheard(no, no)
    assert first(world)["status"]["phase"] == "Running", "a viewer's node hears of changes alone"
    world.reports.drop_unheard(no, yes)
    status = first(world)["status"]
    assert (status["phase"], status["reason"], status["ready"]) == ("Pending", "NodeLost", False)
    waiting = world.store.get("Instance", "default", "hello-1-1")
    assert waiting["status"]["reason"] == "NoNodeFits", "nobody repeats what keeps a replica waiting"
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    assert first(world)["status"]["phase"] == "Running"


async def test_a_home_node_that_starts_again_waits_a_few_renewals_for_what_it_showed(world: World) -> None:
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    again = InstanceReports(world.store, world.projection, LoopClock())
    again.drop_unheard(no, yes)
    assert first(world)["status"]["phase"] == "Running"
    await asyncio.sleep(SILENT_S + 1)
    again.drop_unheard(no, yes)
    assert first(world)["status"]["reason"] == "NodeLost"


async def test_renewals_that_say_nothing_new_change_nothing(world: World) -> None:
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    before = world.store.resource_version
    for _ in range(5):
        world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    assert world.store.resource_version == before


async def test_a_stand_in_makes_no_instances_of_what_it_hears(world: World) -> None:
    standing_in = InstanceReports(world.store, world.projection, LoopClock(), shows=no)
    standing_in.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    assert instances(world) == []
    assert world.store.list("Event") == []


async def test_one_that_still_ends_is_not_forgotten(world: World) -> None:
    world.reports.report(HELLO, FIRST, 1, RUNNING, None)
    await world.workload(generation=2)
    for _ in range(5):
        await asyncio.sleep(SILENT_S / 2)
        world.reports.report(HELLO, FIRST, 1, InstanceStatus(phase="Terminating"), None)
        world.reports.drop_unheard(no, yes)
    assert instances(world) == ["hello-1-1"]


async def test_a_workloads_status_counts_its_instances(world: World) -> None:
    for replica in (0, 1):
        world.reports.report(HELLO, FIRST, replica, RUNNING, bound(world.other.peer_id))
    world.reports.refresh_workloads()
    status = world.store.get("Workload", "default", "hello")["status"]
    assert (status["replicas"], status["readyReplicas"]) == (2, 2)
    before = world.store.resource_version
    world.reports.refresh_workloads()
    assert world.store.resource_version == before


async def test_a_node_that_is_not_told_says_so_until_it_is(world: World) -> None:
    told: set[ObjectId] = set()
    elsewhere = InstanceReports(world.store, world.projection, HandClock(), shows=lambda of: of in told)
    elsewhere.refresh_workloads()
    shown = world.store.get("Workload", "default", "hello")
    assert {entry["reason"] for entry in shown["status"]["conditions"]} == {"Withheld"}
    assert [cell(shown, column, 0.0) for column in WORKLOAD.columns[:3]] == ["?/2", "Unknown", "Withheld"]
    assert not elsewhere.check_shown()
    told.add(HELLO)
    assert elsewhere.check_shown()
    elsewhere.refresh_workloads()
    shown = world.store.get("Workload", "default", "hello")
    assert [cell(shown, column, 0.0) for column in WORKLOAD.columns[:3]] == ["0/2", "False", "InstancesMissing"]


async def test_only_what_has_changed_is_counted_again(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    counted: list[str] = []

    def counting(workload: Any, instances: Any, now: str) -> Any:
        counted.append(workload["metadata"]["name"])
        return workload_status(workload, instances, now)

    monkeypatch.setattr(reports, "workload_status", counting)
    world.reports.report(HELLO, FIRST, 0, RUNNING, bound(world.other.peer_id))
    for _ in range(3):
        world.reports.refresh_workloads()
    assert counted == ["hello"], "the status that this gave is no reason"
    world.reports.report(HELLO, FIRST, 0, InstanceStatus(phase="Failed"), bound(world.other.peer_id))
    world.reports.refresh_workloads()
    assert world.store.get("Workload", "default", "hello")["status"]["readyReplicas"] == 0


# what placement is asked for


async def test_wanted_are_the_instances_of_the_shards_coordinated_here(world: World) -> None:
    workload = world.store.get("Workload", "default", "hello")
    world.store.put(new_instance(workload, 1, 1))
    (wanted,) = wanted_replicas(world.store, yes)
    assert (wanted.key, wanted.name) == ((HELLO, 1, 1), "hello-1-1")
    assert wanted_replicas(world.store, no) == []
    assert visible_to_controllers(workload, yes)
    assert not visible_to_controllers(workload, no)
    assert visible_to_controllers({"kind": "Node", "metadata": {"name": "n"}}, no)


async def test_what_waits_for_its_end_is_told_apart_and_forgotten_when_another_node_coordinates(world: World) -> None:
    workload = world.store.get("Workload", "default", "hello")
    one = new_instance({**workload, "spec": {**workload["spec"], "strategy": {"type": "Recreate"}}}, 1, 1)
    assert one["metadata"]["finalizers"] == [STOPPED]
    assert "finalizers" not in new_instance(workload, 1, 0)["metadata"]
    world.store.put({**one, "metadata": {**one["metadata"], "deletionTimestamp": "2026-01-01T00:00:00Z"}})
    assert (wanted_replicas(world.store, yes), ending_replicas(world.store, yes)) == ([], [(HELLO, 1, 1)])
    drop_foreign_instances(world.store, no, yes)
    assert "deletionTimestamp" not in world.store.get("Instance", "default", "hello-1-1")["metadata"]


async def test_only_what_is_neither_coordinated_nor_at_home_here_is_dropped(world: World) -> None:
    world.reports.report(HELLO, FIRST, 0, RUNNING, None)
    drop_foreign_instances(world.store, yes, no)
    drop_foreign_instances(world.store, no, lambda of: world.view.may_be_home(of, world.identity.peer_id))
    assert instances(world) == ["hello-1-0"]
    world.store.delete("Namespace", "", "default")
    drop_foreign_instances(world.store, no, lambda of: world.view.may_be_home(of, world.identity.peer_id))
    assert instances(world) == ["hello-1-0"], "whose homes are not known yet stays"
    drop_foreign_instances(world.store, no, lambda of: world.view.may_be_home(of, Identity.generate().peer_id))
    await world.namespace(world.other.peer_id)
    await world.reader.sync()
    drop_foreign_instances(world.store, no, lambda of: world.view.may_be_home(of, world.identity.peer_id))
    assert instances(world) == []


# what the agent is to run


async def test_only_bound_replicas_run(world: World) -> None:
    states = [binding(state="reserved", template=b""), binding(state="superseded")]
    assert desired_instances(states, world.projection, caught_up=True) == {}
    (promised,) = desired_instances([binding(state="reserved")], world.projection, caught_up=True).values()
    assert promised.reserved
    ((key, desired),) = desired_instances([binding()], world.projection, caught_up=True).items()
    assert (key.object_id, desired.spec, desired.resources) == (HELLO, TEMPLATE, FIGURES)
    assert not desired.reserved


async def test_a_missing_workload_ends_its_replicas_only_once_the_chain_was_read(world: World) -> None:
    world.forget("Workload", HELLO)
    assert len(desired_instances([binding()], world.projection, caught_up=False)) == 1
    assert desired_instances([binding()], world.projection, caught_up=True) == {}


@pytest.mark.parametrize("template", [b"", b"garbage", encode(Body(spec={})), encode(Body(spec={"template": 7}))])
async def test_a_template_that_is_none_does_not_keep_others_from_running(world: World, template: bytes) -> None:
    other = ObjectId(b"o" * 32)
    desired = desired_instances([binding(template=template), binding(other)], world.projection, caught_up=False)
    assert [one.spec for one in desired.values()] == [{}, TEMPLATE]


async def test_a_template_is_read_once_and_forgotten_with_its_binding(world: World) -> None:
    templates = BoundTemplates()

    def specs(*bindings: Binding) -> list[Any]:
        return [one.spec for one in desired_instances(bindings, world.projection, caught_up=True, templates=templates).values()]

    (first,) = specs(binding(state="reserved"))
    assert specs(binding())[0] is first
    assert specs(binding(state="superseded")) == []
    assert specs() == []
    assert specs(binding())[0] is not first
    other = {"containers": [{"name": "main", "image": "nginx"}]}
    assert specs(binding(template=encode(Body(spec={"template": other})))) == [other]


async def test_an_envelope_that_is_none_stops_no_replica(world: World) -> None:
    world.anchor("Workload", HELLO, b"garbage", generation=2)
    ((_, desired),) = desired_instances([binding()], world.projection, caught_up=True).items()
    assert desired.spec == TEMPLATE


async def test_what_is_the_operators_own(world: World) -> None:
    """A namespace that this node's account owns; not one without a name in the registry, and not that of another account."""
    me, other, access = world.identity.peer_id, world.other.peer_id, world.view.access
    world.register(world.identity, name="own")
    stranger = NodeRow(peer=other, operator=Address("0x" + "77" * 20), status="Active", proven=True, registered_rv=1)
    world.write(lambda writer: writer.put_node(stranger))
    assert (access.is_own(me, HELLO[:16]), access.is_own(other, HELLO[:16])) == (True, False)
    assert not access.is_own(me, object_id("elsewhere", "hello")[:16])
    ((_, desired),) = desired_instances(
        [binding()], world.projection, caught_up=True, owns=lambda of: access.is_own(me, of[:16])
    ).items()
    assert desired.own
