"""Two templates under one key share nothing if either has a dataset, whichever part of the node gives the key."""

import asyncio
import errno
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from tests.unit.features.task_pools.pool_world import HOME, journal_in
from tests.unit.host.agent.hospital import DATA, VOLUMES, Hospital
from tests.unit.host.agent.host import Host
from veil.base.types import Generation, NamespaceId, ReplicaKey
from veil.host.agent.logs.kept import KeptLog
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.runtime_classes import RUNC_ALONE
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body, object_id
from veil.model.wire.peers.tasks import TaskOrder
from veil.node.instances.slots import SlotNode, Slots

pytestmark = pytest.mark.looptime

MARKER = b"Zq7marker"
SCRATCH = {"name": "scratch", "mountPath": "/tmp/scratch"}


def study(hospital: Hospital, **template: Any) -> DesiredInstance:
    return hospital.study({"volumeMounts": [DATA, SCRATCH]}, volumes=VOLUMES[:2], restartPolicy="Never", **template)


def plain(host: Host) -> DesiredInstance:
    main = {"name": "main", "image": "other:1", "volumeMounts": [SCRATCH], "terminationMessagePolicy": "FallbackToLogsOnError"}
    return replace(host.instance(), spec={"containers": [main], "volumes": VOLUMES[1:2], "network": "bridge"})


async def leave_marker(host: Host, desired: DesiredInstance) -> None:
    host.want(desired)
    await host.until(lambda: host.id() in host.running(), 60)
    (folder,) = [mount.source for mount in host.machine.records[host.id()].spec.mounts if mount.destination == "/tmp/scratch"]
    (folder / "rows").write_bytes(MARKER)
    host.machine.write(host.id(), stdout=MARKER)


def marked_files(host: Host) -> list[Path]:
    return [path for path in host.log_dir.parent.rglob("*") if path.is_file() and MARKER in path.read_bytes()]


async def assert_starts_afresh(host: Host, desired: DesiredInstance) -> None:
    host.want(desired)
    await asyncio.sleep(90)
    assert host.running() == {host.id()}
    assert desired.spec["containers"][0]["image"] in host.machine.records[host.id()].spec.image
    assert marked_files(host) == []


@pytest.mark.parametrize("rules", [{}, {"results": "reviewed"}])
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("state", ["running", "ended", "spared"])
async def test_another_template_gets_nothing_of_a_run(
    hospital: Hospital, host: Host, rules: dict[str, str], restarts: bool, state: str
) -> None:
    await hospital.rules(**rules)
    await leave_marker(host, study(hospital))
    if state != "running":
        host.machine.finish(host.id(), 0)
        await host.until(lambda: host.status().phase == "Succeeded", 60)
    if state == "spared":
        host.agent.kept_logs.keep(host.key(), KeptLog(("main",), ("heart",)))
        host.want()
        await host.until(lambda: not host.agent.statuses(), 60)
    if restarts:
        kept = host.agent.kept_logs.of(host.key())
        await hospital.restart()
        if kept.containers:
            host.agent.kept_logs.keep(host.key(), kept)
    assert marked_files(host)
    await assert_starts_afresh(host, plain(host))
    assert len(hospital.events("end")) == 1


async def test_a_key_that_comes_back_during_a_stop_starts_afresh(hospital: Hospital, host: Host) -> None:
    host.machine.behaviours[("stubborn",)] = Behaviour(on_sigterm=None)
    await hospital.rules(allow=["command"])
    sidecar = {"name": "side", "image": "app:1", "restartPolicy": "Always", "command": ["stubborn"]}
    await leave_marker(host, study(hospital, initContainers=[sidecar]))
    host.machine.finish(host.id(), 1)
    await asyncio.sleep(2)
    host.want()
    await asyncio.sleep(2)
    await assert_starts_afresh(host, plain(host))


async def test_an_approved_program_finds_no_files_of_another_template(hospital: Hospital, host: Host) -> None:
    await leave_marker(host, plain(host))
    await assert_starts_afresh(host, study(hospital))


@pytest.mark.parametrize("has_digest", [True, False])
async def test_the_same_template_keeps_its_run(hospital: Hospital, host: Host, has_digest: bool) -> None:
    desired = study(hospital)
    await leave_marker(host, desired)
    if not has_digest:
        path = hospital.files.folder / "runs" / f"{host.key().text}.json"
        path.write_text(json.dumps(json.loads(path.read_text()) | {"template_digest": ""}))
    await hospital.restart()
    host.want(replace(desired, spec=dict(reversed([*desired.spec.items()]))))
    await asyncio.sleep(60)
    host.want(replace(desired, sealed_spec=desired.spec, spec={**desired.spec, "metadata": {}}))
    await asyncio.sleep(60)
    assert (len(marked_files(host)), host.count("start")) == (2, 1)


async def test_a_workload_waits_while_a_task_has_its_key(hospital: Hospital, host: Host, tmp_path: Path) -> None:
    node = SlotNode(
        table=journal_in(tmp_path / "journal").hosted_tasks,
        clock=host.clock,
        classes=RUNC_ALONE,
        leaf=lambda key: b"l" * 32,
        life=lambda workload: b"1",
        is_home=lambda peer, key: True,
        is_closed=lambda key: False,
        on_status=lambda key, status: None,
        on_gone=lambda key: None,
    )
    slots = Slots(node, host.agent)
    task = study(hospital)
    slot = replace(task, spec={**task.spec, POOL: {}})
    slots.set_desired({slot.key: slot})
    template = encode(Body(spec={"template": dict(task.spec)}))
    order = TaskOrder(
        ticket=b"t" * 16,
        slot=b"l" * 32,
        workload="x",
        generation=1,
        replica=0,
        template=template,
        resources=encode(task.resources),
    )
    assert slots.admit(HOME, order) == "accepted"
    key = ReplicaKey(object_id("shop", "x"), Generation(1), 0)
    workload = replace(plain(host), key=key)
    slots.set_desired({slot.key: slot, key: workload})
    assert host.agent.desired()[key].slot == slot.key
    slots.stop(key, "it is deleted")
    await asyncio.sleep(1)
    slots.on_gone(key)
    await asyncio.sleep(1)
    assert key not in host.agent.desired()
    slots.forget([key])
    await host.until(lambda: host.agent.desired().get(key) == workload)


@pytest.mark.parametrize("fault", ["note", "template"])
async def test_a_failed_read_removes_no_results_and_starts_nothing(
    hospital: Hospital, host: Host, monkeypatch: pytest.MonkeyPatch, fault: str
) -> None:
    def read_bytes(path: Path) -> bytes:
        if fault == "note" and path.parent.name == "runs":
            raise OSError(errno.EIO, "Input/output error")
        return real(path)

    await hospital.rules(results="reviewed")
    await leave_marker(host, desired := study(hospital, once=True))
    host.machine.finish(host.id(), 0)
    await host.until(lambda: host.status().phase == "Succeeded", 60)
    real = Path.read_bytes
    with monkeypatch.context() as patch:
        patch.setattr(Path, "read_bytes", read_bytes)
        await hospital.restart()
    host.want(desired if fault == "note" else replace(desired, spec={}))
    await asyncio.sleep(60)
    assert (host.count("start"), len(hospital.files.results.on("heart"))) == (1, 1)


async def test_a_damaged_note_stops_the_run_and_gives_its_files_to_no_template(hospital: Hospital, host: Host) -> None:
    await leave_marker(host, desired := study(hospital))
    (hospital.files.folder / "runs" / f"{host.key().text}.json").write_text("{")
    await hospital.restart()
    for template in (desired, study(hospital, activeDeadlineSeconds=999), plain(host)):
        host.want(template)
        await asyncio.sleep(60)
        assert (host.count("start"), host.running(), "cannot read" in host.status().message) == (1, set(), True)
    assert marked_files(host)


async def test_a_template_that_cannot_start_still_stops_the_run_before_it(hospital: Hospital, host: Host) -> None:
    await leave_marker(host, desired := study(hospital))
    host.want(replace(desired, spec={}))
    await asyncio.sleep(5)
    assert not host.running()


async def test_a_restart_of_the_node_revives_no_run_that_failed_before_its_start(hospital: Hospital, host: Host) -> None:
    await hospital.rules(images=["sha256:" + "9" * 64])
    host.want(desired := study(hospital, once=True, activeDeadlineSeconds=100))
    await host.until(lambda: host.agent.statuses() and host.status().phase == "Failed", 300)
    await hospital.rules()
    await hospital.restart()
    host.want(desired)
    await asyncio.sleep(60)
    assert (host.status().phase, host.count("start")) == ("Failed", 0)


async def test_a_slow_sweep_takes_nothing_from_a_run_that_begins_meanwhile(hospital: Hospital, host: Host) -> None:
    async def remove_slowly(namespace: bytes) -> None:
        async with host.agent._reconciler._removals.hold(NamespaceId(namespace), at_most_s=999):
            await asyncio.sleep(45)

    await hospital.rules(results="reviewed")
    await leave_marker(host, desired := study(hospital))
    host.machine.finish(host.id(), 0)
    await host.until(lambda: host.status().phase == "Succeeded", 60)
    host.agent.kept_logs.keep(host.key(), KeptLog(("main",), ("heart",)))
    host.want()
    await host.until(lambda: not host.agent.statuses(), 60)
    removals = asyncio.gather(*map(remove_slowly, (b"a", b"a", b"b")))
    await asyncio.sleep(35)
    host.agent.kept_logs.remove(host.key())
    await leave_marker(host, desired)
    await removals
    await asyncio.sleep(2)
    assert host.datasets.runs.is_held(host.key().text)
    assert marked_files(host)
