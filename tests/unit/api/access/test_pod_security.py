"""An editor gets nothing of a machine through the real API, unless the Namespace has the label."""

import asyncio
import json
from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.doubles.manifests import a_claim, a_pod_owner
from tests.doubles.roles import Asker, a_binding, asking
from veil.api.access import guard
from veil.api.kinds import KINDS
from veil.base.types import Obj, Secret
from veil.client.kinds import CLAIMS, INSTANCES, NAMESPACES, PODS, WORKLOADS
from veil.client.requests import APPLY, JSON_PATCH, MERGE
from veil.model.manifest.kubernetes.cronjobs import LABEL_CRONJOB, workload_for
from veil.model.manifest.validation.pod_security import AUDIT, ENFORCE, PREFIX, WARN
from veil.model.wire.aliases import NameKey
from veil.secrecy.objects import revisions

MAIN = {"name": "main", "image": "busybox", "resources": {"requests": {"cpu": "1", "memory": "64Mi"}}}
PORTS = {"ports": [{"containerPort": 80, "hostPort": 8080}]}
MOUNTING = {"containers": [MAIN | {"volumeMounts": [{"name": "v", "mountPath": "/v"}]}]}
OF_MACHINE: list[Obj] = [
    *({name: True} for name in ("hostPID", "hostIPC", "hostNetwork")),
    {"containers": [MAIN | PORTS]},
    {"initContainers": [MAIN | PORTS | {"name": "side", "restartPolicy": "Always"}]},
    MOUNTING | {"volumes": [{"name": "v", "hostPath": {"path": "/srv"}}]},
    MOUNTING | {"volumes": [{"name": "v", "nfs": {"server": "192.0.2.1", "path": "/srv"}}]},
]
HELLO = WORKLOADS.path("default", "hello")
KEY = NameKey(Secret(bytes(32)))
HOOK = {"veil.dev/backup": "daily", "veil.dev/backup-hook": '["id"]'}


@pytest.fixture
async def api(served: FakeNode) -> AsyncIterator[Asker]:
    async with asking(served.socket) as asker:
        await asker.create(a_binding("eve", "edit"), a_binding("ada", "admin"), a_binding("root", "cluster-admin", namespace=""))
        yield asker


def manifest(kind: str, name: str = "hello", **fields: Any) -> Obj:
    pod: Obj = {"containers": [MAIN], **fields}
    job = {"template": {"spec": pod | {"restartPolicy": "Never"}}}
    server = {"selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": pod}}
    version, spec = {
        "Pod": ("v1", pod),
        "Job": ("batch/v1", job),
        "CronJob": ("batch/v1", {"schedule": "* * * * *", "jobTemplate": {"spec": job}}),
        "Workload": ("veil.dev/v1alpha1", {"template": pod}),
    }.get(kind, ("apps/v1", server))
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


async def apply(api: Asker, obj: Obj, user: str = "", query: str = "") -> tuple[int, str]:
    resources = {(kind.resource.api_version, kind.resource.kind): kind.resource for kind in KINDS}
    path = resources[obj["apiVersion"], obj["kind"]].path("default", obj["metadata"]["name"])
    return await api.ask("PATCH", f"{path}?fieldManager=test&force=true{query}", obj, user=user, form=APPLY)


async def label(api: Asker, labels: Obj, user: str = "") -> tuple[int, str]:
    return await api.ask("PATCH", NAMESPACES.path("", "default"), {"metadata": {"labels": labels}}, user=user, form=MERGE)


def is_refused(answer: tuple[int, str]) -> bool:
    return answer[0] == 403 and "PodSecurity" in answer[1]


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("kind", ["Pod", "Job", "CronJob", "Workload", "Deployment", "StatefulSet", "DaemonSet"])
async def test_editors_need_the_label_and_operators_do_not(api: Asker, kind: str) -> None:
    objects = [manifest(kind, **fields) for fields in OF_MACHINE]
    for user in ("eve", "ada"):
        assert (await label(api, {ENFORCE: "privileged"}, user))[0] == 403
        assert (await apply(api, manifest(kind), user, "&dryRun=All"))[0] == 201
        for obj in objects:
            assert is_refused(await apply(api, obj, user)), obj
    for user, level in (("", None), ("root", None), ("eve", "privileged")):
        await label(api, {ENFORCE: level})
        for obj in objects:
            assert (await apply(api, obj, user, "&dryRun=All"))[0] == 201, obj


async def test_no_change_adds_the_machine(api: Asker) -> None:
    await apply(api, manifest("Deployment"), "eve")
    wanted = manifest("Workload", hostPID=True)
    for method, form, body in (
        ("PUT", "", wanted),
        ("PATCH", MERGE, wanted | {"metadata": {"labels": {LABEL_CRONJOB: "any"}}}),
        ("PATCH", JSON_PATCH, [{"op": "add", "path": "/spec/template/hostPID", "value": True}]),
        # An operator's next `kubectl scale` would store this.
        ("PATCH", MERGE, {"metadata": {"annotations": {"veil.dev/deployment": json.dumps({"pod": {"hostPID": True}})}}}),
    ):
        assert is_refused(await api.ask(method, HELLO, body, user="eve", form=form)), body


async def test_an_editor_only_stops_or_mends_a_host_workload(api: Asker) -> None:
    await apply(api, stored := manifest("Deployment", hostPID=True))
    assert (await apply(api, stored, "eve"))[0] == 200
    assert is_refused(await apply(api, manifest("Deployment", hostPID=True, containers=[MAIN | {"image": "other"}]), "eve"))
    for replicas, code in ((2, 403), (0, 200), (1, 403)):
        assert await api.code("PATCH", f"{HELLO}/scale", {"spec": {"replicas": replicas}}, user="eve", form=MERGE) == code
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "hello"}, "maxReplicas": 3}
    autoscaler = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "a"}, "spec": spec}
    assert is_refused(await apply(api, autoscaler, "eve"))
    assert (await apply(api, manifest("Deployment"), "eve"))[0] == 200


@pytest.mark.parametrize("kind", ["Deployment", "CronJob"])
async def test_what_a_host_workload_reads_is_closed(api: Asker, kind: str) -> None:
    def touching(name: str) -> list[Obj]:
        volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": name}}]
        contents = [{"apiVersion": "v1", "kind": kind, "metadata": {"name": name}} for kind in ("ConfigMap", "Secret")]
        return [*contents, a_claim(name), manifest("Pod", name, **MOUNTING, volumes=volumes)]

    container = MOUNTING["containers"][0] | {"envFrom": [{"configMapRef": {"name": "used"}}, {"secretRef": {"name": "used"}}]}
    volumes = touching("used")[-1]["spec"]["volumes"]
    assert (await apply(api, manifest(kind, hostPID=True, containers=[container], volumes=volumes)))[0] == 201
    for used, free in zip(touching("used"), touching("free"), strict=True):
        assert is_refused(await apply(api, used, "eve")), used
        assert (await apply(api, free, "eve"))[0] == 201
    assert is_refused(await api.ask("POST", CLAIMS.path("default", "used", "undelete"), user="eve"))


def mounting(claim: str, name: str = "hello", **fields: Any) -> Obj:
    return manifest("Pod", name, **MOUNTING, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": claim}}], **fields)


@pytest.mark.parametrize("has_key", [True, False])
@pytest.mark.parametrize("host_has_alias", [True, False])
@pytest.mark.parametrize("kind", ["ConfigMap", "Secret", CLAIMS.kind])
async def test_an_alias_opens_nothing_that_the_name_does_not(
    api: Asker, served: FakeNode, kind: str, host_has_alias: bool, has_key: bool
) -> None:
    def called(name: str) -> Obj:
        return a_claim(name) if kind == CLAIMS.kind else {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}}

    served.writer.name_key = KEY if has_key else None
    hosts, editors = sorted(("used", KEY.alias(kind, "used")), reverse=host_has_alias)
    reading = MAIN | {"envFrom": [{"secretRef" if kind == "Secret" else "configMapRef": {"name": hosts}}]}
    host = mounting(hosts, hostIPC=True) if kind == CLAIMS.kind else manifest("Pod", hostIPC=True, containers=[reading])
    assert (await apply(api, host))[0] == 201
    assert is_refused(await apply(api, called(editors), "eve"))
    if kind == CLAIMS.kind:
        assert is_refused(await apply(api, mounting(editors, "other"), "eve"))
        assert is_refused(await api.ask("POST", CLAIMS.path("default", editors, "undelete"), user="eve"))
    if has_key:
        assert (await apply(api, called("free"), "eve"))[0] == 201


async def test_no_alias_opens_the_claim_of_a_host_workloads_replica(api: Asker, served: FakeNode) -> None:
    served.writer.name_key = KEY
    database = a_pod_owner("StatefulSet", data="1Gi")
    database["spec"]["template"]["spec"]["hostPID"] = True
    assert (await apply(api, database))[0] == 201
    assert is_refused(await apply(api, mounting(KEY.alias(CLAIMS.kind, "data-db-7")), "eve"))


async def test_only_an_operator_creates_an_object_under_an_alias(api: Asker, served: FakeNode) -> None:
    alias = KEY.alias(CLAIMS.kind, "rows")
    assert (await apply(api, a_claim(alias), "eve", "&dryRun=All"))[0] == 201, "with public names it is a name"
    served.writer.has_hidden_names = True
    assert (await apply(api, a_claim(alias), "eve"))[0] == 403
    assert await api.code("POST", CLAIMS.path("default", alias, "undelete"), user="eve") == 403
    assert (await apply(api, a_claim(alias), "root"))[0] == 201


async def test_no_hook_or_restore_reaches_a_host_workload(api: Asker, served: FakeNode) -> None:
    database, claim = a_pod_owner("StatefulSet", data="1Gi"), a_claim("data-db-7")
    database["spec"]["template"]["spec"]["hostPID"] = True
    assert [(await apply(api, obj))[0] for obj in (database, claim)] == [201, 201]
    claim["metadata"]["annotations"] = database["spec"]["volumeClaimTemplates"][0]["metadata"]["annotations"] = HOOK
    assert is_refused(await apply(api, database, "eve"))
    assert is_refused(await apply(api, claim, "eve"))
    served.give(backups=object())
    await served.server.listen_unix(socket := served.socket.with_name("b.sock"))
    async with asking(socket) as with_backups:
        assert is_refused(await with_backups.ask("POST", CLAIMS.path("default", "data-db-7", "restore"), user="eve"))
    served.store.put(an_instance("db-1-7"))
    assert await api.code("DELETE", WORKLOADS.path("default", "db"), user="eve") == 200
    assert is_refused(await apply(api, claim, "eve")), "its pod still runs"


async def test_sessions_go_by_the_template_that_the_pod_runs(api: Asker, served: FakeNode) -> None:
    async def refusals(name: str) -> set[bool]:
        paths = [kind.path("default", name, way) for kind in (PODS, INSTANCES) for way in ("exec", "attach", "portforward")]
        return {is_refused(await api.ask("GET", path, user="eve")) for path in paths}

    await apply(api, manifest("Workload", hostPID=True))
    revisions.keep(served.store, served.store.get("Workload", "default", "hello"))
    for name in ("hello-1-0", "hello-2-0"):
        served.store.put(an_instance(name))
    assert await refusals("hello-1-0") == {True}
    await apply(api, manifest("Workload"), "eve")
    assert (await refusals("hello-1-0"), await refusals("hello-2-0")) == ({True}, {False})
    revisions.forget(served.store, "default", "hello")
    assert await refusals("hello-1-0") == {True}


async def test_a_shell_ends_with_the_label(api: Asker, served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(guard, "RECHECK_S", 0.01)
    await label(api, {ENFORCE: "privileged"})
    await apply(api, manifest("Workload", hostPID=True), "eve")
    served.store.put(an_instance())
    path = PODS.path("default", "hello-1-0", "exec") + "?command=sh&stdin=true&stdout=true"
    async with api.session.ws_connect(path, protocols=["v5.channel.k8s.io"], headers={"Impersonate-User": "eve"}) as shell:
        assert "run until you delete them: hello" in (await label(api, {ENFORCE: None}))[1]
        async with asyncio.timeout(10):
            while not shell.closed:
                await shell.receive()


async def test_a_level_binds_every_writer_and_a_stored_cronjob_runs_on(api: Asker, served: FakeNode) -> None:
    await apply(api, manifest("CronJob", hostPID=True))
    await label(api, {ENFORCE: "baseline", WARN: "restricted"})
    assert is_refused(await apply(api, manifest("Pod", hostPID=True)))
    run = workload_for(served.store.get("CronJob", "default", "hello"), "hello-1")
    assert is_refused(await apply(api, run, "eve"))
    assert (await apply(api, run))[0] == 201
    assert "would violate PodSecurity" in (await apply(api, a_workload("warned")))[1]
    await label(api, {ENFORCE: "restricted"})
    context = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": True}
    context["seccompProfile"] = {"type": "RuntimeDefault"}
    for change in (*({name: None} for name in context), {"capabilities": {"drop": ["ALL"], "add": ["KILL"]}}):
        assert is_refused(await apply(api, manifest("Pod", containers=[MAIN | {"securityContext": context | change}]))), change
    assert (await apply(api, manifest("Pod", containers=[MAIN | {"securityContext": context}]), "eve"))[0] == 201


async def test_every_label_is_honoured_warned_of_or_refused(api: Asker) -> None:
    for labels in (
        {ENFORCE: "Baseline"},
        {ENFORCE: ""},
        {AUDIT: "x"},
        {f"{PREFIX}enforced": "baseline"},
        {f"{WARN}-version": "1"},
    ):
        assert (await label(api, labels))[0] == 422, labels
    for labels in ({AUDIT: "baseline"}, {f"{ENFORCE}-version": "v1.30"}):
        code, text = await label(api, labels)
        assert (code, "is ignored" in text) == (200, True), text


async def test_a_node_that_cannot_read_a_cronjob_sends_editors_to_a_home_node(api: Asker, served: FakeNode) -> None:
    served.store.put(a_workload() | {"kind": "CronJob", "spec": {}})
    assert is_refused(await apply(api, a_claim(), "eve"))
    assert (await apply(api, manifest("Pod"), "eve"))[0] == 201


async def test_a_pool_and_a_pod_of_the_virtual_node_need_the_label_too(api: Asker) -> None:
    spec = {"selector": "a=b", "maxSlots": 1, "slot": {"cpu": "1", "memory": "64Mi"}}
    for obj in (a_workload("pool") | {"kind": "TaskPool", "spec": spec}, manifest("Pod", once=True)):
        with_path = obj | {"spec": obj["spec"] | {"volumes": [{"name": "v", "hostPath": {"path": "/srv"}}]}}
        assert is_refused(answer := await apply(api, with_path, "eve")), answer
        assert (await apply(api, obj, "eve"))[0] == 201
