"""Programs in a real cluster get what their templates say, and the API server takes every object that is written."""

import json
from collections.abc import Iterator
from contextlib import AsyncExitStack
from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path

import pytest

from bench.kubernetes.cluster import Kubernetes
from bench.kubernetes.storage import add_storage
from tests.integration.runtime.image_registry import LOGIN, auths, serving
from tests.kubernetes.given import GivenNamespace, eventually
from tests.unit.features.kubernetes_member.objects.every_field import EVERYTHING_HERE, OBJECTS, every_field
from tests.unit.features.kubernetes_member.objects.instances import HERE, container, instance_of, pod_of, rendered, workload
from veil.base.types import Obj
from veil.client import requests
from veil.features.kubernetes_member.kinds import CLAIMS, CONTROLLERS, JOBS, PODS, QUOTAS, SECRETS
from veil.features.kubernetes_member.marks import INSTANCE
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.objects.controllers import switch
from veil.features.kubernetes_member.objects.instance import InstanceObjects, objects_of
from veil.features.kubernetes_member.objects.refusal import refusal
from veil.host.runtime.images.busybox import build_busybox
from veil.model.kube_rules.quantity import parse_bytes, parse_cpu
from veil.model.manifest.kubernetes.cronjobs import workload_for
from veil.model.manifest.validation.validate import read

MANIFESTS = Path(__file__).parents[2] / "manifests"
STAY = "trap 'exit 0' TERM; while :; do sleep 1 & wait $!; done"
PASSWORD = "pa$$ $(A) word"


def shell(script: str, name: str = "main", **fields: object) -> Obj:
    return container(name, command=["/bin/sh", "-c", script], **fields)


def mounts(**paths: str) -> list[Obj]:
    return [{"name": name, "mountPath": path} for name, path in paths.items()]


@pytest.fixture(scope="module")
def _storage(cluster: Kubernetes) -> None:
    add_storage(cluster)


async def start(namespace: KubernetesNamespace, objects: InstanceObjects) -> None:
    controller = objects.controller
    for secret in objects.secrets:
        await namespace.create(SECRETS, secret)
    for claim in objects.claims:
        await namespace.apply(CLAIMS, claim)
    made = await namespace.create(CONTROLLERS[controller["kind"]], controller)
    await namespace.patch(CONTROLLERS[made["kind"]], made["metadata"]["name"], {"spec": switch(made["kind"], runs=True)})


async def pods_of(namespace: KubernetesNamespace, objects: InstanceObjects) -> list[Obj]:
    listed = await namespace.list(PODS, labels=f"{INSTANCE}={objects.controller['metadata']['labels'][INSTANCE]}")
    return list(listed["items"])


async def ready_pod(namespace: KubernetesNamespace, objects: InstanceObjects, *, besides: str = "") -> Obj:
    async def look() -> Obj | None:
        pods = [pod for pod in await pods_of(namespace, objects) if pod["metadata"]["name"] != besides]
        return next((pod for pod in pods if has_condition(pod, "Ready")), None)

    pod: Obj = await eventually("a ready pod", look)
    return pod


def has_condition(obj: Obj, kind: str) -> bool:
    return any((one["type"], one["status"]) == (kind, "True") for one in obj["status"].get("conditions", ()))


async def ended_job(namespace: KubernetesNamespace, objects: InstanceObjects) -> Obj:
    async def look() -> Obj | None:
        job = await namespace.find(JOBS, objects.controller["metadata"]["name"])
        return job if job and (has_condition(job, "Failed") or has_condition(job, "Complete")) else None

    job: Obj = await eventually("the Job's end", look)
    return job


def output(given: GivenNamespace, pod: Obj, script: str, name: str = "main") -> str:
    return given.kubectl("exec", pod["metadata"]["name"], f"--container={name}", "--", "/bin/sh", "-c", script).strip()


def field(path: str) -> Obj:
    return {"fieldRef": {"fieldPath": path}}


SERVER: Obj = {
    "metadata": {"labels": {"app": "shop"}},
    "hostAliases": [{"ip": "192.0.2.1", "hostnames": ["Printer"]}, {"ip": "192.0.2.1", "hostnames": ["scanner"]}],
    "securityContext": {"runAsUser": 1000, "runAsGroup": 1001, "fsGroup": 5, "supplementalGroups": [6]},
    "volumes": [
        {"name": "work", "emptyDir": {}},
        {"name": "fast", "emptyDir": {"medium": "Memory", "sizeLimit": "2Mi"}},
        {"name": "site", "config": {"files": {"index.html": "hello", "other": "replaced"}}},
        {"name": "keys", "secret": {"secretName": "keys", "items": [{"key": "raw", "path": "deep/raw", "mode": 0o404}]}},
        {"name": "absent", "configMap": {"name": "absent", "optional": True}},
        {"name": "own", "downwardAPI": {"items": [{"path": "app", **field("metadata.labels['app']")}]}},
    ],
    "initContainers": [
        shell("echo first >> /work/order", "first", volumeMounts=mounts(work="/work")),
        shell(
            f"sleep 1; echo side >> /work/order; {STAY}",
            "side",
            restartPolicy="Always",
            volumeMounts=mounts(work="/work"),
            startupProbe={
                "exec": {"command": ["grep", "-q", "side", "/work/order"]},
                "periodSeconds": 1,
                "failureThreshold": 999,
            },
            securityContext={"runAsUser": 0},
        ),
    ],
    "containers": [
        shell(
            f'echo main >> /work/order; printf "%s\\n" "$@" > /work/args; httpd -p 80 -h /site; {STAY}',
            args=["sh", "$(PASSWORD)", "$$(PASSWORD)", "$$", "$(NOBODY)", "$(ADDRESS):80", "$(KUBERNETES_PORT)"],
            workingDir="/work",
            readOnlyRootFilesystem=True,
            ports=[{"name": "web", "containerPort": 80}],
            env=[
                {"name": "A", "value": "a"},
                {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "keys", "key": "password"}}},
                {"name": "ADDRESS", "valueFrom": field("status.podIP")},
                {"name": "URL", "value": "db://$(PASSWORD)@$(ADDRESS)/$$(A)"},
                {"name": "NAME", "valueFrom": field("metadata.name")},
                {"name": "WHERE", "valueFrom": field("spec.nodeName")},
                {"name": "HOST", "valueFrom": field("status.hostIP")},
                {"name": "MIB", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}}},
            ],
            volumeMounts=[
                *mounts(work="/work", fast="/dev/shm", site="/site", keys="/keys", absent="/absent"),
                {"name": "own", "mountPath": "/site/other", "subPath": "app"},
                {"name": "own", "mountPath": "/app", "subPath": "app"},
                {"name": "own", "mountPath": "/site/own"},
                {"name": "work", "mountPath": "/site/part", "subPath": "a/b"},
            ],
            resources={"requests": {"cpu": "200m", "memory": "48Mi", "ephemeral-storage": "10Mi"}},
            startupProbe={
                "exec": {"command": ["/bin/sh", "-c", 'echo "$0" > /work/probe', "$$ $(A)"]},
                "periodSeconds": 1,
                "timeoutSeconds": 60,
            },
            readinessProbe={"httpGet": {"port": "web", "path": "/index.html"}, "periodSeconds": 1, "timeoutSeconds": 60},
            lifecycle={"postStart": {"exec": {"command": ["/bin/sh", "-c", 'echo "$0" > /work/hook', "$$ $(A)"]}}},
        )
    ],
}
KEYS = {"Secret": {"keys": {"texts": {"password": PASSWORD}, "binary": {"raw": "/wA="}}}}


async def test_a_server_has_what_its_template_says_and_a_quota_counts_veils_figures(
    given: GivenNamespace, namespace: KubernetesNamespace
) -> None:
    desired = instance_of(workload(SERVER), objects=KEYS)
    promised = desired.resources.total()
    hard = {"cpu": f"{promised.cpu_milli}m", "memory": promised.memory_bytes, "ephemeral-storage": promised.disk_bytes}
    await namespace.create(QUOTAS, {"metadata": {"name": "all"}, "spec": {"hard": {f"requests.{n}": hard[n] for n in hard}}})
    await eventually("the quota", lambda: given.kubectl("get", "quota", "all", "--output=jsonpath={.status.used}"))
    objects = objects_of(desired, replace(HERE, node_address="192.0.2.9"))
    await start(namespace, objects)
    pod = await ready_pod(namespace, objects)
    address = pod["status"]["podIP"]

    used = json.loads(given.kubectl("get", "quota", "all", "--output=jsonpath={.status.used}"))
    assert parse_cpu(used["requests.cpu"]) == promised.cpu_milli
    assert parse_bytes(used["requests.memory"]) == promised.memory_bytes
    assert parse_bytes(used["requests.ephemeral-storage"]) == promised.disk_bytes
    assert "word" not in json.dumps(pod).replace("PASSWORD", "")

    variables = dict(line.split("=", 1) for line in output(given, pod, "env").splitlines())
    expected = {"PASSWORD": PASSWORD, "ADDRESS": address, "URL": f"db://{PASSWORD}@{address}/$(A)", "MIB": "48"}
    expected |= {"NAME": "web-3-1", "HOSTNAME": "web-3-1", "WHERE": "member", "HOST": "192.0.2.9", "VEIL_NAMESPACE": "team"}
    assert expected.items() <= variables.items()
    assert {value for name, value in variables.items() if name.startswith("KUBERNETES_")} == {""}
    assert pod["spec"]["nodeName"] not in str(variables)
    assert IPv4Address(pod["status"]["hostIP"]).compressed not in variables.values()

    arguments = [PASSWORD, "$(PASSWORD)", "$$", "$(NOBODY)", f"{address}:80", "$(KUBERNETES_PORT)"]
    answers = {
        "cat /work/args": "\n".join(arguments),
        "cat /work/order": "first\nside\nmain",
        "cat /work/probe /work/hook": "$$ $(A)\n$$ $(A)",
        "hostname; pwd; id -u; id -G": "web-3-1\n/work\n1000\n1001 5 6",
        "cat /site/index.html /site/other /app /site/own/app": "helloshopshopshop",
        "od -An -tx1 /keys/deep/raw; stat -Lc %a /keys/deep/raw /site/index.html": "ff 00\n404\n444",
        "touch /site/part/made; ls /work/a/b /absent": "/absent:\n\n/work/a/b:\nmade",
        "touch /root-file 2>&1; touch /site/new 2>&1; true": "\n".join(
            f"touch: {path}: Read-only file system" for path in ("/root-file", "/site/new")
        ),
        "df -k /dev/shm | awk 'NR == 2 {print $1, $2}'": "tmpfs 2048",
        "grep 192.0.2.1 /etc/hosts; cat /etc/resolv.conf": "192.0.2.1\tprinter\tscanner\nnameserver 127.0.0.1",
        "cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null; true": str(48 << 20),
        "test -e /var/run/secrets || echo no token": "no token",
    }
    assert {script: output(given, pod, script) for script in answers} == answers
    status = output(given, pod, "grep -E '^(CapEff|NoNewPrivs|Seccomp):' /proc/self/status", "side").split()
    assert status == ["CapEff:", "00000000000405fb", "NoNewPrivs:", "1", "Seccomp:", "2"]


def exit_codes(pods: list[Obj]) -> list[int]:
    return [pod["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] for pod in pods]


async def test_work_has_its_tries_and_keeps_its_exit_code(namespace: KubernetesNamespace) -> None:
    fails = {"restartPolicy": "OnFailure", "containers": [shell("exit $((JOB_COMPLETION_INDEX + 6))")]}
    rule = {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [7]}}
    twice = rendered(fails | {"backoffLimit": 1}, generation=1)
    once = rendered(fails | {"podFailurePolicy": {"rules": [rule]}}, generation=2)
    second_try = shell("test -e /work/tried || { touch /work/tried; exit 1; }", volumeMounts=mounts(work="/work"))
    in_place = rendered(fails | {"containers": [second_try], "volumes": [{"name": "work", "emptyDir": {}}]}, generation=3)
    for objects in (twice, once, in_place):
        await start(namespace, objects)

    for objects, end, codes in ((twice, "Failed", [7, 7]), (once, "Failed", [7]), (in_place, "Complete", [0])):
        assert has_condition(await ended_job(namespace, objects), end)
        assert exit_codes(await pods_of(namespace, objects)) == codes


async def test_a_drain_takes_no_try(given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    script = "trap 'exit 9' TERM; until test -e /tmp/done; do sleep 0.2; done; sleep 2"
    objects = rendered({"restartPolicy": "Never", "terminationGracePeriodSeconds": 2, "containers": [shell(script)]})
    await start(namespace, objects)
    name = (await ready_pod(namespace, objects))["metadata"]["name"]
    eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}).encode()
    await namespace.send(requests.Call(method="POST", path=PODS.path(namespace.name, name, "eviction"), body=eviction))

    output(given, await ready_pod(namespace, objects, besides=name), "touch /tmp/done")
    job = await ended_job(namespace, objects)
    assert has_condition(job, "Complete")
    assert "failed" not in job["status"]


@pytest.mark.usefixtures("_storage")
async def test_data_stays_for_the_next_generation_and_for_no_other_workload(
    given: GivenNamespace, namespace: KubernetesNamespace
) -> None:
    template = {
        "identity": "Number",
        "securityContext": {"runAsUser": 1000},
        "volumes": [{"name": "rows", "claim": {"size": "1Mi"}}],
        "containers": [shell(STAY, volumeMounts=mounts(rows="/rows"))],
    }
    found = []
    for generation, uid in ((1, "1" * 32), (2, "1" * 32), (3, "2" * 32)):
        objects = rendered(template, generation=generation, replica=2, uid=uid)
        await start(namespace, objects)
        pod = await ready_pod(namespace, objects)
        found.append(output(given, pod, f"touch /rows/{generation}; echo $HOSTNAME `hostname` `ls -A /rows`").split())
        given.kubectl("delete", "statefulset", objects.controller["metadata"]["name"], "--cascade=foreground")

    host = found[0][1]
    assert host.startswith("web-")
    assert host.endswith("-2")
    assert found == [["web-2", host, "1"], ["web-2", host, "1", "2"], ["web-2", host, "3"]]


@pytest.mark.usefixtures("_storage")
async def test_workloads_that_share_a_claim_share_a_machine(given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    template = {
        "volumes": [{"name": "rows", "persistentVolumeClaim": {"claimName": "one"}}],
        "containers": [shell(STAY, volumeMounts=mounts(rows="/rows"), resources={"requests": {"cpu": "300m"}})],
    }
    both = [objects_of(instance_of(workload(template, name), objects=OBJECTS), HERE) for name in ("writer", "reader")]
    for objects in both:
        await start(namespace, objects)
    writer, reader = [await ready_pod(namespace, objects) for objects in both]
    output(given, writer, "echo shared > /rows/file")
    assert output(given, reader, "cat /rows/file") == "shared"
    assert writer["spec"]["nodeName"] == reader["spec"]["nodeName"]


async def test_an_image_that_one_login_has_fetched_is_not_there_for_a_stranger(
    given: GivenNamespace, namespace: KubernetesNamespace, tmp_path: Path
) -> None:
    machine = given.cluster.nodes[0]
    pinned = {"nodeSelector": {"kubernetes.io/hostname": machine.name}}
    here = replace(HERE, registry_hosts=("127.0.0.1",), with_network=lambda spec: spec | pinned)
    build_busybox(tmp_path / "image.tar")
    async with AsyncExitStack() as stack:
        with machine.wire.inside():  # containerd speaks plain HTTP with its own loopback alone
            registry = await stack.enter_async_context(serving(tmp_path / "image.tar"))
        registry.wants_basic = LOGIN
        program = shell("true", image=f"{registry.address}/a/b:1", imagePullPolicy="IfNotPresent")
        work = {"restartPolicy": "Never", "containers": [program]}
        login = {"volumes": [{"name": "ann", "secret": {"files": {"config.json": auths(registry)}}}]}
        owner = rendered(work | login | {"imagePullSecrets": [{"name": "ann"}]}, here, generation=1)
        await start(namespace, owner)
        assert has_condition(await ended_job(namespace, owner), "Complete")

        # Kubernetes would add this login to a pod that names none.
        lent = {"imagePullSecrets": pod_of(owner)["imagePullSecrets"]}
        given.kubectl("patch", "serviceaccount", "default", f"--patch={json.dumps(lent)}")
        stranger = rendered(work, here, generation=2)
        await start(namespace, stranger)

        async def outcome() -> str:
            states = [
                one["state"] for pod in await pods_of(namespace, stranger) for one in pod["status"].get("containerStatuses", ())
            ]
            reason = states[0].get("waiting", {}).get("reason", "started") if states else ""
            return "" if reason == "ContainerCreating" else str(reason)

        assert await eventually("the pull", outcome) in ("ErrImagePull", "ImagePullBackOff")


def examples() -> Iterator[Obj]:
    for file in sorted(MANIFESTS.glob("*.yaml")):
        for obj in read(file.read_text()):
            if obj["kind"] in ("Workload", "CronJob"):
                yield obj if obj["kind"] == "Workload" else workload_for(obj, "run")


async def test_strict_validation_and_pod_security_take_every_example_and_every_field(
    given: GivenNamespace, namespace: KubernetesNamespace
) -> None:
    given.apply({"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "kata"}, "handler": "kata"})
    instances = [instance_of(obj) for obj in examples()]
    refused = {one.workload: why for one in instances if (why := refusal(one.resources.needs, HERE.settings))}
    assert refused == {
        "count": "an image of a registry that is not in VEIL_REGISTRY_HOSTS",
        "tasks": "the slots of a TaskPool",
        "web": "a hostPort",
    }
    written = [objects_of(one, HERE) for one in instances if one.workload not in refused]
    assert len(written) >= 7
    server = {name: value for name, value in every_field().items() if name not in ("backoffLimit", "podFailurePolicy")}
    server |= {"restartPolicy": "Always", "terminationGracePeriodSeconds": 1}
    del server["activeDeadlineSeconds"]
    here = replace(EVERYTHING_HERE, version=await namespace.version())
    written += [rendered(template, here, objects=OBJECTS) for template in (every_field(), server)]
    for objects in written:
        await namespace.create(CONTROLLERS[objects.controller["kind"]], objects.controller, dry_run=True)
        pod = objects.controller["spec"]["template"]
        await namespace.create(PODS, pod | {"metadata": pod["metadata"] | {"name": "tried"}}, dry_run=True)
        for resource, made in ((SECRETS, objects.secrets), (CLAIMS, objects.claims)):
            for obj in made:
                await namespace.create(resource, obj, dry_run=True)
