"""The pod agent: how Instances begin, end, wait, and are found again."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest

from bench.kubernetes.storage import add_storage
from tests.kubernetes.agent_rig import SERVING, AgentRig, agent_rig, desired, shell
from tests.kubernetes.given import GivenNamespace, eventually
from tests.unit.features.kubernetes_member.objects.instances import container
from veil.base.types import Obj, ReplicaKey, SystemClock
from veil.errors import RuntimeUnavailable
from veil.features.kubernetes_member.instances.claims import LEFT, prune_claims
from veil.features.kubernetes_member.instances.records import PodRecord, PodRecords
from veil.features.kubernetes_member.kinds import CLAIMS
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.host.agent.grace import Grace
from veil.host.agent.machine.image_pulls import EveryImage, Refusal
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.volumes.data_directories import KEPT_S, KeptData
from veil.model.wire.claims import home_name

EVERYTHING = "deployments,statefulsets,jobs,pods,secrets"
DEAF = "trap '' TERM; while true; do sleep 1; done"


@pytest.fixture
async def rig(given: GivenNamespace, namespace: KubernetesNamespace, tmp_path: Path) -> AsyncIterator[AgentRig]:
    async with agent_rig(given, namespace, tmp_path) as made:
        yield made


@pytest.mark.short
async def test_a_server_is_adopted_and_leftovers_go_once_the_node_has_said_what_stays(rig: AgentRig) -> None:
    secret = [shell(SERVING, env=[{"name": "WORD", "value": "secret"}])]
    stays, left, bare = desired("stays"), desired("left", containers=secret), desired("bare", containers=secret)
    rig.want(stays, left, bare)
    for one in (stays, left, bare):
        await rig.until(one, phase="Running", ready=True, reason="", restarts=0)
    pod = rig.pod(stays)
    assert rig.objects("secrets", bare)

    await rig.agent.close()
    rig.given.kubectl("delete", "deployment", bare.key.text, "--cascade=foreground")
    await rig.start()
    await eventually("the mirrors", lambda: rig.agent._workloads.is_current)
    assert rig.pod(left)
    assert not rig.gone

    rig.want(stays, starts=False)
    await rig.until(stays, phase="Running", ready=True, restarts=0)
    await eventually("the leftover to be gone", lambda: left.key in rig.gone)
    assert rig.objects(EVERYTHING, left) == []
    await eventually("the Secret without a controller to go", lambda: not rig.objects("secrets", bare))
    assert rig.pod(stays)["metadata"]["uid"] == pod["metadata"]["uid"]

    never = desired("never")
    rig.agent.set_desired({}, [never.key])
    await eventually("both to be gone", lambda: {stays.key, never.key} <= set(rig.gone))
    assert rig.objects(EVERYTHING) == []
    assert list((rig.directory / "pods").iterdir()) == []
    assert rig.history(stays)[-1].phase == "Terminating"
    assert rig.agent.statuses() == {}


NOTHING = KeptData(homes=frozenset())


async def test_work_ends_as_on_a_machine_and_never_runs_again(rig: AgentRig) -> None:
    done, failed = desired("done", "echo did", restartPolicy="Never"), desired("failed", "exit 3", restartPolicy="Never")
    tried = desired("tried", "echo try; exit 4", restartPolicy="OnFailure", backoffLimit=1)
    late = desired("late", restartPolicy="Never", activeDeadlineSeconds=5)
    lost = desired("lost", restartPolicy="Never")
    all_of_them = (done, failed, tried, late, lost)
    rig.want(*all_of_them)
    await rig.until(done, phase="Succeeded", reason="Completed")
    await rig.agent.sessions.restart(done.key).wait()
    assert rig.agent.statuses()[done.key].phase == "Succeeded", "what has finished does not start again"
    status = await rig.until(failed, phase="Failed", reason="Error", exit_code=3)
    assert status.message == "container main ended with exit code 3 and restartPolicy is Never"
    await rig.until(tried, phase="Failed", reason="BackoffLimitExceeded", exit_code=4, restarts=1)
    await rig.until(late, phase="Failed", reason="DeadlineExceeded")
    await rig.until(lost, phase="Running")
    assert await rig.log(done) == b"did\n"
    assert await rig.log(tried, previous=True) == b"try\n"
    assert not rig.agent.given_up
    before = rig.agent.statuses()

    await rig.agent.close()
    rig.given.kubectl("delete", "jobs", "--all", "--cascade=foreground")
    await rig.start()
    rig.want(*all_of_them)
    await rig.agent.sessions.restart(done.key).wait()
    await rig.until(lost, phase="Failed", reason="ContainerLost")
    for one in (done, failed, tried, late):
        assert await rig.until(one) == before[one.key]
    assert rig.objects("jobs,pods") == []


async def test_a_restart_that_was_accepted_before_the_end_is_carried_out(rig: AgentRig, monkeypatch: pytest.MonkeyPatch) -> None:
    work = desired("work", "echo did", restartPolicy="Never")
    loop = asyncio.get_running_loop()
    put = PodRecords.put

    def ask_for_a_restart_meanwhile(records: PodRecords, key: ReplicaKey, record: PodRecord) -> None:
        if record.end is not None:
            patch.undo()
            loop.call_soon_threadsafe(rig.agent.sessions.restart, key)
        put(records, key, record)

    with monkeypatch.context() as patch:
        patch.setattr(PodRecords, "put", ask_for_a_restart_meanwhile)
        rig.want(work)
        await rig.until(work, phase="Succeeded")
    phases = [status.phase for status in rig.history(work)]
    assert "Terminating" in phases[: phases.index("Succeeded")], "a final status gives its room away"


async def test_troubles_have_the_words_of_a_machine(rig: AgentRig) -> None:
    missing = desired("missing", containers=[container(image="veil.dev/nobody:1")])
    crashing = desired("crashing", "exit 7")
    wrong = desired("wrong", containers=[container(command=["no-such-program"])])
    unready = desired("unready", containers=[shell(SERVING, readinessProbe={"exec": {"command": ["false"]}})])
    first = desired("first", initContainers=[shell(SERVING, "before")])
    hungry = desired("hungry", containers=[shell("x=x; while true; do x=$x$x; done", resources={"limits": {"memory": "32Mi"}})])
    rig.want(missing, crashing, wrong, unready, first, hungry)
    status = await rig.until(missing, phase="Pending", reason="ImagePullBackOff")
    assert status.message == "image veil.dev/nobody:1 is on no registry, and was not loaded into this node"
    status = await rig.until(crashing, phase="Creating", reason="CrashLoopBackOff", exit_code=7)
    assert status.restarts > 0
    assert status.message == "container main ended with exit code 7; each restart waits longer"
    await rig.until(wrong, phase="Creating", reason="ContainerError")
    assert rig.agent.words()[wrong.key][1].endswith("its command is not in the image")
    await rig.until(unready, phase="Running", reason="NotReady", ready=False)
    await rig.until(first, phase="Creating", reason="Initializing")
    await rig.until(hungry, reason="CrashLoopBackOff", exit_code=137)
    assert not rig.agent.given_up


async def test_nothing_starts_without_permission_also_after_the_guard(rig: AgentRig) -> None:
    server, work = desired("server"), desired("work", restartPolicy="Never")
    both = (server, work)

    async def waits(reason: str) -> None:
        for one in both:
            await rig.until(one, reason=reason)
        await eventually("no pod", lambda: not rig.objects("pods"))

    async def runs() -> None:
        rig.want(*both)
        for one in both:
            await rig.until(one, phase="Running", ready=True)

    rig.want(*both, reserved=True)
    rig.want(*both, has_claims=False)
    await waits("WaitingForClaim")
    rig.want(*both, starts=False)
    await waits("WaitingForCoordinator")
    assert rig.objects(EVERYTHING) == []
    await runs()

    rig.want(*both, starts=False)
    rig.given.kubectl("scale", "deployment", server.key.text, "--replicas=0")
    rig.given.kubectl("patch", "job", work.key.text, '--patch={"spec": {"suspend": true}}')
    await waits("WaitingForCoordinator")
    await runs()

    rig.want(*both, starts=False, runs=False)
    await waits("WaitingForCoordinator")
    await runs()

    rig.want(*both, reserved=True)
    await eventually("another binding's objects to go", lambda: not rig.objects(EVERYTHING))
    assert not rig.gone
    assert not rig.agent.given_up


async def test_a_removal_at_once_does_not_wait_for_the_grace_period(rig: AgentRig) -> None:
    deaf = desired("deaf", DEAF, terminationGracePeriodSeconds=3000)
    rig.want(deaf)
    await rig.until(deaf, ready=True)
    rig.want(grace=Grace(at_once=frozenset({deaf.key})))
    await eventually("its end", lambda: rig.gone)
    assert rig.objects(EVERYTHING) == []


async def test_another_template_under_the_same_key_replaces_the_pod(rig: AgentRig) -> None:
    old, new = desired("web", f"echo old; {SERVING}"), desired("web", f"echo new; {SERVING}")
    rig.want(old)
    await rig.until(old, ready=True)
    uid = rig.pod(old)["metadata"]["uid"]
    rig.want(new)
    await eventually("another pod", lambda: [pod["metadata"]["uid"] != uid for pod in rig.objects("pods")] == [True])
    await rig.until(new, ready=True)
    await eventually("its output", lambda: _has_said(rig, new, b"new\n"))


async def _has_said(rig: AgentRig, one: DesiredInstance, text: bytes) -> bool:
    return await rig.log(one) == text


async def test_what_the_cluster_cannot_run_is_given_up_until_it_runs(rig: AgentRig) -> None:
    huge = desired("huge", containers=[shell(SERVING, resources={"requests": {"cpu": "900"}})])
    host = desired("host", hostPID=True)
    rig.want(huge, host)
    await eventually("both to be given up", lambda: rig.agent.given_up == {huge.key, host.key})
    await rig.until(huge, phase="Pending", reason="ContainerCreating")
    assert (await rig.until(host)).phase != "Failed"

    rig.given.kubectl("create", "quota", "none", "--hard=pods=0")
    await eventually("the quota to count", lambda: rig.given.kubectl("get", "quota", "none", "--output=jsonpath={.status.used}"))
    work, server = desired("work", restartPolicy="Never"), desired("server")
    rig.want(work, server)
    await eventually("both to be given up", lambda: rig.agent.given_up == {work.key, server.key})
    rig.given.kubectl("delete", "quota", "none")
    await rig.until(work, phase="Running")
    await rig.until(server, phase="Running")
    assert not rig.agent.given_up


class _NoImage(EveryImage):
    restricts = True

    def refusal(self, image: str, manifest: str) -> Refusal | None:
        return Refusal("ImageNotAllowed", "the registry does not allow it") if self.restricts else None


async def test_an_image_that_is_not_allowed_gets_no_pod(rig: AgentRig) -> None:
    await rig.agent.close()
    rig.image_policy = policy = _NoImage()
    await rig.start()
    rig.want(web := desired("web"))
    await rig.until(web, reason="ImageNotAllowed")
    assert rig.objects(EVERYTHING) == []
    assert rig.agent.given_up == {web.key}
    policy.restricts = False
    await rig.until(web, ready=True)
    assert not rig.agent.given_up


async def test_data_outlives_its_instance_and_goes_a_week_after_its_workload(rig: AgentRig) -> None:
    add_storage(rig.given.cluster)
    writing = shell(f"echo run >> /data/runs; cat /data/runs; {SERVING}", volumeMounts=[{"name": "data", "mountPath": "/data"}])
    template: Obj = {"containers": [writing], "volumes": [{"name": "data", "claim": {"size": "1Mi"}}]}
    first, second = desired("db", **template), desired("db", generation=2, **template)
    rig.want(first)
    await rig.until(first, ready=True)
    await eventually("its output", lambda: _has_said(rig, first, b"run\n"))
    rig.given.kubectl("create", "quota", "one", "--hard=persistentvolumeclaims=1")
    await eventually("the quota to count", lambda: rig.given.kubectl("get", "quota", "one", "--output=jsonpath={.status.used}"))
    rig.want(second)
    await rig.until(second, ready=True)
    await eventually("its data", lambda: _has_said(rig, second, b"run\nrun\n"))

    async def marks() -> list[bool]:
        claims = [one["metadata"] for one in (await rig.namespace.list(CLAIMS))["items"]]
        return [LEFT in one["annotations"] for one in claims if "deletionTimestamp" not in one]

    await rig.agent.keep_claims(NOTHING)
    assert await marks() == [False]
    rig.want()
    await eventually("its end", lambda: second.key in rig.gone)
    await rig.agent.keep_claims(NOTHING)
    assert await marks() == [True]
    await rig.agent.keep_claims(KeptData(homes=frozenset({home_name(first.key.object_id, first.uid, "")})))
    assert await marks() == [False]
    now_s = SystemClock().now_s()
    for later_s, left in ((0, [True]), (KEPT_S - 10, [True]), (KEPT_S, [])):
        await prune_claims(rig.namespace, NOTHING, now_s + later_s)
        assert await marks() == left


async def test_an_api_server_that_is_away_is_a_runtime_that_does_not_answer(rig: AgentRig) -> None:
    await rig.agent.close()
    config = rig.given.config
    rig.namespace = KubernetesNamespace(replace(config, server=config.server.replace(":6443", ":6444")))
    await rig.start()
    web, never = desired("web"), desired("never")
    rig.agent.set_desired({web.key: web}, [never.key])
    await rig.until(web, phase="Pending", reason="RuntimeUnavailable")
    assert not rig.gone
    await rig.namespace.close()


async def test_use_is_not_invented_without_a_metrics_server(rig: AgentRig) -> None:
    rig.want(web := desired("web"))
    await rig.until(web, ready=True)
    with pytest.raises(RuntimeUnavailable, match="does not measure"):
        await rig.agent.meter.used({web.key.object_id})
