"""What a cluster cannot run is refused by the needs, before the node accepts, and again by the template."""

from dataclasses import replace

import pytest
from msgspec import structs

from tests.unit.features.kubernetes_member.objects.instances import HERE, SETTINGS, container, instance_of, rendered, workload
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Obj
from veil.errors import Forbidden, InvalidInput, Unavailable
from veil.features.kubernetes_member.objects.instance import objects_of
from veil.features.kubernetes_member.objects.refusal import gives_gpus, refusal
from veil.host.agent.plan.spec import GRACE_DEFAULT_S
from veil.host.runtime.images.reference import has_registry, parse_reference
from veil.model.manifest.features import registry_of
from veil.model.manifest.machine_needs import with_contents
from veil.model.manifest.references import Objects
from veil.model.wire.codec import decode
from veil.model.wire.forms import write_resources
from veil.model.wire.needs import Feature, GpuWish, MachineNeeds
from veil.model.wire.objects import Resources

TWO = [container(), container("other")]
HEADER = {"port": 80, "httpHeaders": [{"name": "x_token", "value": "a"}]}
NAMED_CLAIM: Obj = {"volumes": [{"name": "a", "persistentVolumeClaim": {"claimName": "a"}}]}


def one(**fields: object) -> Obj:
    return {"containers": [container("main", **fields)]}


def rules(count: int) -> Obj:
    listed = [{"action": "Ignore", "onExitCodes": {"operator": "In", "values": [code + 1]}} for code in range(count)]
    return {"podFailurePolicy": {"rules": listed}}


def start_sleep(seconds: int) -> Obj:
    return one(lifecycle={"postStart": {"sleep": {"seconds": seconds}}})


# What is refused, and the nearest template that runs.
CASES: dict[str, tuple[Obj, Obj]] = {
    "hostNetwork": ({"hostNetwork": True}, {"hostNetwork": False}),
    "hostPID": ({"hostPID": True}, {"hostPID": False}),
    "hostIPC": ({"hostIPC": True}, {"hostIPC": False}),
    "hostPort": (one(ports=[{"containerPort": 80, "hostPort": 80}]), one(ports=[{"containerPort": 80}])),
    "hostPath": ({"volumes": [{"name": "a", "hostPath": {"path": "/srv"}}]}, {}),
    "nfs": ({"volumes": [{"name": "a", "nfs": {"server": "nas", "path": "/srv"}}]}, {}),
    "without a network": (
        one(livenessProbe={"tcpSocket": {"port": 80}}),
        one(livenessProbe={"tcpSocket": {"port": 80}}) | {"network": "bridge"},
    ),
    "activeDeadlineSeconds": ({"activeDeadlineSeconds": 5}, {"activeDeadlineSeconds": 5, "restartPolicy": "Never"}),
    "backoffLimit or": (
        {"restartPolicy": "OnFailure", "backoffLimit": 1, "containers": TWO},
        {"restartPolicy": "OnFailure", "containers": TWO},
    ),
    "this many rules": ({"restartPolicy": "Never", **rules(20)}, {"restartPolicy": "Never", **rules(19)}),
    "postStart sleep": (start_sleep(GRACE_DEFAULT_S + 1), start_sleep(GRACE_DEFAULT_S)),
    "name of a host": (
        {"hostAliases": [{"ip": "192.0.2.1", "hostnames": ["my_db"]}]},
        {"hostAliases": [{"ip": "192.0.2.1", "hostnames": ["My-db"]}]},
    ),
    "an uplink": ({"uplink": {"address": "10.244.0.7", "networks": ["10.244.0.0/16"]}}, {}),
    "header": (one(readinessProbe={"httpGet": HEADER}, ports=[{"containerPort": 80}]), {}),
    "file": ({"volumes": [{"name": "a", "configMap": {"name": "a", "items": [{"key": "a", "path": "..data"}]}}]}, {}),
    "container that": ({"containers": [container("veil-gate")]}, {"containers": [container("gate")]}),
    "search domains": tuple({"dnsConfig": {"searches": [f"d{n}" for n in range(count)]}} for count in (25, 24)),  # type: ignore[dict-item]
    "Never": (one(image="busybox", imagePullPolicy="Never"), one(imagePullPolicy="Never")),
    "VEIL_REGISTRY_HOSTS": (one(image="registry.corp/app"), one(image="ghcr.io/team/app")),
}
OBJECTS: Objects = {"ConfigMap": {"a": {"texts": {"a": "b"}}}}


@pytest.mark.parametrize("words", CASES)
def test_it_is_refused_by_the_needs_and_by_the_template(words: str) -> None:
    refused, runs = (instance_of(workload(template), objects=OBJECTS) for template in CASES[words])
    needs = decode(write_resources(refused.resources, extensible=True), Resources).needs
    assert words in refusal(needs, SETTINGS)
    of_older_writer = replace(refused, resources=structs.replace(refused.resources, needs=MachineNeeds()))
    with pytest.raises(Forbidden, match=words):
        objects_of(of_older_writer, HERE)
    assert refusal(runs.resources.needs, SETTINGS) == ""
    objects_of(runs, HERE)


def test_each_feature_has_its_words_and_an_unknown_one_is_refused() -> None:
    unknown = refusal(MachineNeeds(features=("later",)), SETTINGS, own=True)
    assert unknown
    assert unknown not in {refusal(MachineNeeds(features=(feature,)), KubernetesSettings()) for feature in Feature}


def test_claims_need_a_storage_class_and_begin_empty() -> None:
    plain: Objects = {"PersistentVolumeClaim": {"a": {"size": "1Gi", "uid": "1" * 32}}}
    filled: Objects = {"PersistentVolumeClaim": {"a": {"size": "1Gi", "uid": "1" * 32, "imageFiles": True}}}
    needs = instance_of(workload(NAMED_CLAIM), objects=plain).resources.needs
    assert refusal(needs, KubernetesSettings(), own=True) == "a claim"
    assert refusal(with_contents(needs, plain), SETTINGS) == ""
    assert "image-files" in refusal(with_contents(needs, filled), SETTINGS)
    with pytest.raises(Forbidden, match="image-files"):
        rendered(NAMED_CLAIM, objects=filled)


@pytest.mark.parametrize(
    ("registry", "listed", "is_open"),
    [
        ("registry.corp:5000", "registry.corp", True),
        ("a.registry.corp", "*.registry.corp", True),
        ("evilregistry.corp", "*.registry.corp", False),
        ("192.0.2.4:5000", "192.0.2.0/24", True),
        ("198.51.100.4", "192.0.2.0/24", False),
        ("[2001:db8::1]:5000", "2001:db8::/32", True),
        ("localhost:5000", "registry.corp", False),
        ("ghcr.io.example.com", "", False),
        ("123.dkr.ecr.eu-west-1.amazonaws.com", "", False),
        ("anything.example", "*", True),
    ],
)
def test_a_stranger_has_public_and_listed_registries(registry: str, listed: str, is_open: bool) -> None:
    needs = instance_of(workload(one(image=f"{registry}/app"))).resources.needs
    assert (refusal(needs, SETTINGS, registry_hosts=[listed]) == "") is is_open
    assert refusal(needs, SETTINGS, own=True) == ""


@pytest.mark.parametrize(
    "image",
    ["a", "a/b:1", "a.b:1", "a.b/c", "localhost/a", "index.docker.io/a", "a:5/b", "A.b/c", "veil.dev/a", "x.Veil.dev:1/a"],
)
def test_the_needs_name_the_registry_that_is_asked(image: str) -> None:
    reference = parse_reference(image)
    assert registry_of(image) == (reference.registry.lower() if has_registry(reference) else "")


def test_a_cluster_with_older_nodes_writes_the_bytes_that_they_read() -> None:
    resources = instance_of(workload(CASES["VEIL_REGISTRY_HOSTS"][0] | {"activeDeadlineSeconds": 1})).resources
    assert resources.needs.features
    assert resources.needs.registries
    without = structs.replace(resources, needs=MachineNeeds())
    assert write_resources(resources, extensible=False) == write_resources(without, extensible=False)


def test_a_runtime_class_is_one_of_the_clusters_or_refused() -> None:
    here = replace(HERE, settings=replace(SETTINGS, runtime_classes=(("safe", "kata"), ("runc", ""))))
    pods = [rendered(asked, here).controller["spec"]["template"]["spec"] for asked in ({}, {"runtimeClassName": "runc"})]
    assert [pod.get("runtimeClassName") for pod in pods] == ["kata", None]
    with pytest.raises(Forbidden):
        rendered({"runtimeClass": "kata"}, here)


@pytest.mark.parametrize(
    "spec", [{}, {"containers": "main"}, {"containers": [None]}, {"containers": [{"name": "a", "image": "A"}]}]
)
def test_what_is_no_template_is_invalid(spec: Obj) -> None:
    with pytest.raises(InvalidInput):
        rendered({}, spec=spec)


def test_what_is_not_known_yet_is_waited_for() -> None:
    with pytest.raises(Unavailable):
        rendered(NAMED_CLAIM)
    data = {"volumes": [{"name": "a", "claim": {"size": "1Gi"}}], **one(volumeMounts=[{"name": "a", "mountPath": "/a"}])}
    with pytest.raises(Unavailable):
        rendered(data, uid="")


@pytest.mark.parametrize(
    ("resource", "wish", "is_given"),
    [
        ("nvidia.com/mig-1g.5gb", GpuWish(), True),
        ("gpu.intel.com/xe", GpuWish(vendor="intel.com"), True),
        ("amd.com/gpu", GpuWish(), False),
        ("nvidia.com/gpu", GpuWish(model="A100"), False),
        ("nvidia.com/gpu", GpuWish(memory="1Gi"), False),
    ],
)
def test_a_cluster_gives_gpus_of_its_vendor_and_chooses_no_model(resource: str, wish: GpuWish, is_given: bool) -> None:
    assert gives_gpus(wish, replace(SETTINGS, gpu_resource=resource)) is is_given
