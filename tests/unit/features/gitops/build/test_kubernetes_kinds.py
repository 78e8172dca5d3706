"""Kustomizations of Kubernetes' own kinds: what names others, what selects pods, what is generated, and where messages point."""

import re
from collections.abc import Mapping
from typing import Any

import pytest

from tests.unit.features.gitops.memory_commit import Content, MemoryCommit, build
from veil.errors import ManifestInvalid

WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: main
        image: busybox:1
        envFrom: [{configMapRef: {name: settings}}]
"""
SERVICE = "apiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec: {selector: {app: web}, ports: [{port: 80}, {port: 81}]}\n"
SETTINGS = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {A: '1'}\n"


def built(files: Mapping[str, Content], path: str = "") -> dict[tuple[str, str], Any]:
    """The objects by kind and name."""
    found = build(MemoryCommit(files), path)
    return {(one.obj["kind"], one.obj["metadata"]["name"]): one.obj for one in found}


def problems(files: Mapping[str, Content], path: str = "") -> list[str]:
    with pytest.raises(ManifestInvalid) as refused:
        build(MemoryCommit(files), path)
    return [str(error) for error in refused.value.errors]


def read_by(workload: Any) -> str:
    return str(workload["spec"]["template"]["containers"][0]["envFrom"][0]["configMapRef"]["name"])


def test_a_deployment_is_taken_and_changed() -> None:
    patch = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {template: {spec: {containers: [%s]}}}}"
    said = "resources: [web.yaml]\nreplicas: [{name: web, count: 3}]\nimages: [{name: busybox, newTag: '2'}]\n"
    said += f"patches:\n- patch: '{patch % '{name: main, args: [a]}'}'\n"
    [workload] = built({"web.yaml": WEB, "kustomization.yaml": said}).values()
    [container] = workload["spec"]["template"]["containers"]
    assert (workload["kind"], workload["spec"]["replicas"]) == ("Workload", 3)
    assert (container["image"], container["args"]) == ("busybox:2", ["a"])


def test_messages_name_the_fields_that_were_written() -> None:
    patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec:\n  template:\n    spec:\n      hostNetwork: 3\n"
    said = "resources: [web.yaml]\npatches: [{path: p.yaml}]\n"
    assert problems({"web.yaml": WEB, "p.yaml": patch, "kustomization.yaml": said}) == [
        "p.yaml:7: spec.template.spec.hostNetwork: must be true or false, not 3"
    ]


@pytest.mark.parametrize(
    ("written", "wrong", "path"),
    [
        ("kind: Deployment", "kind: {}", "kind"),
        ("metadata: {labels: {app: web}}", "metadata: 5", "spec.template.metadata"),
        ("template:\n", "template: 5\n  other:\n", "spec"),
    ],
)
def test_what_has_another_form_than_it_should_is_refused_with_its_line(written: str, wrong: str, path: str) -> None:
    found = problems(
        {
            "web.yaml": WEB.replace(written, wrong),
            "kustomization.yaml": "resources: [web.yaml]\nnamePrefix: p-\ncommonLabels: {a: b}\n",
        }
    )
    assert any(re.match(rf"web\.yaml:\d+: {re.escape(path)}", error) for error in found)


def test_names_are_followed() -> None:
    found = built({"all.yaml": f"{WEB}---\n{SETTINGS}", "kustomization.yaml": "resources: [all.yaml]\nnamePrefix: p-\n"})
    assert read_by(found["Workload", "p-web"]) == "p-settings"


def test_an_autoscaler_follows_the_name_of_its_workload() -> None:
    autoscaler = "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: SPEC}"
    autoscaler = autoscaler.replace("SPEC", "{scaleTargetRef: {kind: Deployment, name: web}, maxReplicas: 3}")
    found = built({"all.yaml": f"{WEB}---\n{autoscaler}", "kustomization.yaml": "resources: [all.yaml]\nnamePrefix: p-\n"})
    assert found["HorizontalPodAutoscaler", "p-web"]["spec"]["scaleTargetRef"]["name"] == "p-web"


def test_a_name_means_the_object_of_the_nearest_folder() -> None:
    """Also where an object further away had that name before."""
    files = {
        "kustomization.yaml": "resources: [one, two, web.yaml]\n",
        "one/kustomization.yaml": "resources: [../base]\nnamePrefix: one-\n",
        "two/kustomization.yaml": "resources: [../base]\nnamePrefix: two-\n",
        "base/kustomization.yaml": "resources: [all.yaml]\n",
        "base/all.yaml": f"{WEB}---\n{SETTINGS}",
        "web.yaml": WEB,
    }
    assert problems(files) == [
        "web.yaml:12: spec.template.spec.containers[0].envFrom[0].configMapRef.name: "
        "may mean one-settings or two-settings: write the one that you mean"
    ]
    found = built({**files, "web.yaml": f"{WEB}---\n{SETTINGS}"})
    assert {name: read_by(obj) for (kind, name), obj in found.items() if kind == "Workload"} == {
        "web": "settings",
        "one-web": "one-settings",
        "two-web": "two-settings",
    }


def test_common_labels_are_those_of_pods_and_selectors() -> None:
    said = "resources: [all.yaml]\ncommonLabels: {team: a}\n"
    found = built({"all.yaml": f"{WEB}---\n{SERVICE}", "kustomization.yaml": said})
    assert found["Service", "web"]["spec"]["selector"] == {"app": "web", "team": "a"}
    assert found["Workload", "web"]["spec"]["template"]["metadata"]["labels"] == {"app": "web", "team": "a"}


def test_a_merge_patch_finds_ports_by_number_and_protocol() -> None:
    ports = "[{port: 81, protocol: TCP, name: b}, {port: 80, protocol: UDP, name: c}]"
    said = "resources: [all.yaml]\npatches:\n- target: {kind: Service}\n"
    said += f"  patch: 'spec: {{ports: {ports}}}'\n"
    [service] = built({"all.yaml": SERVICE, "kustomization.yaml": said}).values()
    found = {(port["port"], port.get("protocol", "TCP"), port.get("name")) for port in service["spec"]["ports"]}
    assert found == {(80, "TCP", None), (81, "TCP", "b"), (80, "UDP", "c")}


def test_a_patch_of_one_of_two_that_had_one_name() -> None:
    patch = "patches:\n- patch: |-\n    {kind: Deployment, metadata: {name: %s}, spec: {replicas: 3}}\n"
    files = {
        "kustomization.yaml": "resources: [a, b]\n" + patch % "web",
        "a/kustomization.yaml": "resources: [web.yaml]\n",
        "b/kustomization.yaml": "resources: [web.yaml]\nnameSuffix: -b\n",
        "a/web.yaml": WEB,
        "b/web.yaml": WEB,
    }
    assert {name: obj["spec"].get("replicas") for (_, name), obj in built(files).items()} == {"web": 3, "web-b": None}
    files["a/kustomization.yaml"] += "nameSuffix: -a\n"
    assert problems(files) == [
        "kustomization.yaml:4: metadata.name: 2 objects were called web: write the current name, web-a or web-b"
    ]
    files["kustomization.yaml"] = "resources: [a, b]\n" + patch % "web-b"
    assert built(files)["Workload", "web-b"]["spec"]["replicas"] == 3


def test_generated_objects_have_kustomize_s_names() -> None:
    """The digests are what kustomize 5.8.1 makes of the same."""
    said = "resources: [web.yaml]\nnamePrefix: p-\nconfigMapGenerator:\n- {name: settings, files: [bin], literals: [A=1]}\n"
    found = built({"web.yaml": WEB, "bin": b"\xff\xfe\x00", "kustomization.yaml": said})
    name = "p-settings-kkm985hggk"
    assert found["ConfigMap", name]["spec"] == {"data": {"A": "1"}, "binaryData": {"bin": "//4A"}}
    assert read_by(found["Workload", "p-web"]) == name
    said = f"secretGenerator:\n- name: c\n  literals: [f={'x' * 60}]\n"
    assert list(built({"kustomization.yaml": said})) == [("Secret", "c-fcfh24t6t7")]


@pytest.mark.parametrize(
    ("entry", "why"),
    [
        ("literals: [A]", "literals[0]: A is not a literal: write NAME=TEXT"),
        ("literals: [A=1, A=2]", "literals[1]: A already exists"),
        ("files: [a=b=c]", "files[0]: a=b=c is not a file: write PATH or NAME=PATH"),
        ("files: [none]", "there is no none in this commit"),
        ("files: [d]", "d is a folder: name its files"),
        ("files: [../../x]", "../../x leads out of the repository"),
        ("envs: [e]", "e:2: HOME has no value, and Veil does not read the builder's environment: write HOME=…"),
        ("behavior: merge", "`behavior: merge` needs one ConfigMap c of resources, and there is none"),
        ("behavior: add", 'behavior: unsupported value "add"'),
    ],
)
def test_what_cannot_be_generated_is_refused_with_its_line(entry: str, why: str) -> None:
    said = f"resources: [web.yaml]\nconfigMapGenerator:\n- name: c\n  {entry}\n"
    [only] = problems({"web.yaml": WEB, "d/f": "", "e": "A=1\nHOME\n", "kustomization.yaml": said})
    assert only.startswith(("kustomization.yaml:3: configMapGenerator[0]", "kustomization.yaml:4: configMapGenerator[0]"))
    assert why in only


def test_an_object_that_is_there_already_is_not_generated_over() -> None:
    said = "resources: [all.yaml]\nconfigMapGenerator:\n- {name: settings, literals: [A=2]}\n"
    assert problems({"all.yaml": SETTINGS, "kustomization.yaml": said}) == [
        "kustomization.yaml:3: configMapGenerator[0]: "
        "ConfigMap settings already exists, in all.yaml:1: give this one `behavior: merge`"
    ]


def test_two_kinds_with_pods_cannot_share_a_name() -> None:
    files = {
        "a.yaml": WEB,
        "b.yaml": WEB.replace("Deployment", "DaemonSet"),
        "kustomization.yaml": "resources: [a.yaml, b.yaml]\n",
    }
    assert problems(files) == [
        "b.yaml:3: metadata.name: Deployment web already exists, in a.yaml:1, and both are Workloads: give one another name"
    ]


def test_a_secret_s_texts_are_not_lost_in_a_merge() -> None:
    """Kustomize loses them."""
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: login}\nstringData: {user: a}\n"
    said = "resources: [all.yaml]\nsecretGenerator:\n- {name: login, behavior: merge, literals: [password=b]}\n"
    assert problems({"all.yaml": secret, "kustomization.yaml": said}) == [
        "all.yaml:4: stringData: is lost when a generator merges into this Secret: write data, in base64"
    ]


def test_kinds_that_are_not_taken_can_be_deleted_above() -> None:
    account = "apiVersion: v1\nkind: LimitRange\nmetadata: {name: web}\n"
    files = {"all.yaml": f"{WEB}---\n{account}", "kustomization.yaml": "resources: [all.yaml]\n"}
    assert problems(files) == [
        "all.yaml:15: kind: LimitRange is not supported: leave it out, and write the resources into each container"
    ]
    files["kustomization.yaml"] += "patches:\n- {target: {kind: LimitRange}, patch: '$patch: delete'}\n"
    assert list(built(files)) == [("Workload", "web")]
