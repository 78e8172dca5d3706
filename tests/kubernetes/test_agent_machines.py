"""The pod agent when a machine of its cluster is drained, or dies."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from bench.kubernetes.storage import add_storage
from tests.kubernetes.agent_rig import SERVING, AgentRig, agent_rig, desired, shell
from tests.kubernetes.given import GivenNamespace, eventually
from veil.base.types import Obj
from veil.errors import VeilError
from veil.features.kubernetes_member.marks import INSTANCE
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.host.agent.plan.keys import DesiredInstance

SHORT: Obj = {"terminationGracePeriodSeconds": 2}
WITH_DATA: Obj = {
    "containers": [shell(SERVING, volumeMounts=[{"name": "data", "mountPath": "/data"}])],
    "volumes": [{"name": "data", "claim": {"size": "1Mi"}}],
}


@pytest.fixture
async def rig(given: GivenNamespace, namespace: KubernetesNamespace, tmp_path: Path) -> AsyncIterator[AgentRig]:
    add_storage(given.cluster)
    async with agent_rig(given, namespace, tmp_path) as made:
        yield made


async def on_the_last_machine(rig: AgentRig) -> tuple[DesiredInstance, DesiredInstance, DesiredInstance]:
    """Returns a server, work and a database, which run there."""
    work = desired("work", "trap 'exit 143' TERM; while true; do sleep 1 & wait; done", restartPolicy="Never", **SHORT)
    three = desired("server", **SHORT), work, desired("db", **WITH_DATA, **SHORT)
    others = [node.name for node in rig.given.cluster.nodes[:-1]]
    rig.given.kubectl("cordon", *others)
    try:
        rig.want(*three)
        for one in three:
            await rig.until(one, ready=True)
    finally:
        rig.given.kubectl("uncordon", *others)
    return three


async def test_a_drain_moves_the_pods_while_their_instances_stay_running(rig: AgentRig) -> None:
    three, machine = await on_the_last_machine(rig), rig.given.cluster.nodes[-1]
    rig.said.clear()
    try:
        await asyncio.to_thread(rig.given.kubectl, "drain", machine.name, f"--pod-selector={INSTANCE}", "--force")
        for one in three:
            await rig.until(one, ready=True, restarts=1)
    finally:
        rig.given.kubectl("uncordon", machine.name)
    for one in three:
        assert not [(status.reason, status.message) for status in rig.history(one) if status.phase != "Running"], one.workload
        assert not all(status.ready for status in rig.history(one))
    assert not rig.agent.given_up
    assert not rig.gone


async def why_no_command_runs(rig: AgentRig, one: DesiredInstance) -> str:
    try:
        session = await rig.agent.sessions.open_exec(one.key, "", ["true"], tty=False)
        try:
            await session.wait()
        finally:
            await session.close()
    except VeilError as error:
        return f"{error.message} {error.hint}"
    raise AssertionError("a command ran on a dead machine")


async def test_what_a_dead_machine_holds_is_given_up_and_its_data_gets_no_second_writer(rig: AgentRig) -> None:
    (server, work, db), machine = await on_the_last_machine(rig), rig.given.cluster.nodes[-1]
    successor = desired("db", generation=2, **WITH_DATA, **SHORT)
    machine.cut_power()
    try:
        running = asyncio.create_task(why_no_command_runs(rig, work))
        await rig.until(server, ready=True, restarts=1)
        await eventually("the others to be given up", lambda: rig.agent.given_up == {work.key, db.key})
        assert {status.phase for status in rig.history(server)[-2:]} == {"Running"}

        rig.want(server, successor)
        await eventually("both to be gone", lambda: {work.key, db.key} <= set(rig.gone))
        await rig.until(successor, reason="VolumeUnavailable")
        assert rig.objects("pods", db)
        assert not rig.objects("statefulsets,pods", successor)
        rig.assert_no_machine_in(await running)
    finally:
        machine.give_power()
        await eventually("the machine", lambda: not rig.given.kubectl("get", "nodes", "--output=jsonpath={..taints}"))
    await rig.until(successor, ready=True)
    await eventually("the old pods to go", lambda: not rig.objects("pods", work) and not rig.objects("pods", db))
