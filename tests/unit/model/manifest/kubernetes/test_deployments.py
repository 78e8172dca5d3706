"""Deployments as people write them, and the Workloads that they are."""

import json
import re
from copy import deepcopy
from typing import Any

import pytest
import yaml

from tests.unit.docs.proofs import ROOT
from tests.unit.model.manifest.kubernetes.charts import manifest
from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes.deployments import OWNER, counts_of_newest, deployment_of, schema, workload_of
from veil.model.manifest.kubernetes.forms import ignored_fields
from veil.model.manifest.kubernetes.pod_owners import ANNOTATED
from veil.model.manifest.validation.validate import default, read, validate_object
from veil.secrecy.objects.canonical import Admitted

WEB = """
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {app: web}
spec:
  replicas: 3
  revisionHistoryLimit: 5
  selector:
    matchLabels: {app: web}
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}
  template:
    metadata:
      labels: {app: web, tier: front}
    spec:
      serviceAccountName: web
      nodeSelector: {disk: ssd}
      tolerations:
      - {key: dedicated, operator: Equal, value: web, effect: NoSchedule}
      - {key: node.kubernetes.io/not-ready, operator: Exists}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector: {matchLabels: {app: web}}
            topologyKey: kubernetes.io/hostname
      containers:
      - name: nginx
        image: nginx:1.25
        terminationMessagePath: /dev/termination-log
        securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
        resources: {requests: {cpu: 100m, memory: 64Mi}}
"""


def web(**spec: Any) -> dict[str, Any]:
    found: dict[str, Any] = yaml.safe_load(WEB)
    found["spec"] |= spec
    return found


def stored(workload: dict[str, Any]) -> dict[str, Any]:
    """The spec as it is anchored and shown."""
    return Admitted.of(validate_object({key: value for key, value in workload.items() if key != "status"})).spec


def test_a_deployment_becomes_a_workload() -> None:
    workload = workload_of(web())
    assert validate_object(deepcopy(workload)) == workload
    spec = workload["spec"]
    assert spec["confidential"]
    assert spec["strategy"] == {"type": "RollingUpdate", "maxSurge": "25%", "maxUnavailable": 0}
    assert spec["placement"] == {
        "nodeSelector": {"disk": "ssd"},
        "tolerations": {"dedicated": "web"},
        "antiAffinity": True,
        "policy": "BinPack",
    }
    assert spec["template"]["network"] == "bridge"
    assert spec["template"]["metadata"] == {"labels": {"app": "web", "tier": "front"}}
    assert spec["template"]["containers"][0]["readOnlyRootFilesystem"]


def test_what_was_written_is_shown() -> None:
    """Or every tool that compares would find a change for ever."""
    written = web()
    shown = deployment_of({**workload_of(written), "spec": stored(workload_of(written))})
    assert _missing(written, shown) == set()


def _missing(written: Any, shown: Any, path: str = "") -> set[str]:
    """Paths at which ``shown`` lacks or changes something that was written."""
    if isinstance(written, dict) and isinstance(shown, dict) and not path.endswith("affinity"):
        return {found for key, value in written.items() for found in _missing(value, shown.get(key), f"{path}.{key}".strip("."))}
    if isinstance(written, list) and isinstance(shown, list) and len(written) == len(shown):
        return {found for one, other in zip(written, shown, strict=True) for found in _missing(one, other, path)}
    return set() if written == shown else {path}


WORKLOADS: dict[str, dict[str, Any]] = {
    "plain": {"template": {"containers": [{"name": "a", "image": "b"}]}},
    "public": {"confidential": False, "template": {"containers": [{"name": "a", "image": "b", "ports": [{"containerPort": 1}]}]}},
    "sealed": {"confidential": True, "template": {"network": "none", "containers": [{"name": "a", "image": "b"}]}},
    "host": {"template": {"hostNetwork": True, "containers": [{"name": "a", "image": "b"}]}},
    "everything": {
        "replicas": 0,
        "strategy": {"type": "Recreate"},
        "placement": {
            "policy": "LowestLatency",
            "region": "eu",
            "antiAffinity": True,
            "vouchedLabels": True,
            "nodeSelector": {"a": "b"},
            "tolerations": {"c": "d"},
        },
        "template": {
            "metadata": {"labels": {"x": "y"}, "annotations": {"n": "o"}},
            "fencing": "none",
            "network": "bridge",
            "restartPolicy": "OnFailure",
            "containers": [{"name": "a", "image": "b", "readOnlyRootFilesystem": True}],
            "initContainers": [{"name": "i", "image": "b", "readOnlyRootFilesystem": True}],
        },
    },
}


@pytest.mark.parametrize("name", WORKLOADS)
def test_a_workload_that_is_changed_as_a_deployment_keeps_all_that_a_deployment_cannot_say(name: str) -> None:
    workload = default(
        {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "w"}, "spec": WORKLOADS[name]}
    )
    live = {**workload, "spec": stored(workload)}
    assert stored(workload_of(deployment_of(live))) == live["spec"]


def test_what_a_workload_changes_since_is_not_undone_by_the_deployment() -> None:
    live = workload_of(web())
    live["spec"]["template"]["metadata"]["labels"] = {"other": "1"}
    live["spec"]["placement"] = {"policy": "Spread"}
    shown = deployment_of(live)
    assert shown["spec"]["selector"] == {"matchLabels": {"other": "1"}}
    assert "affinity" not in shown["spec"]["template"]["spec"]
    assert stored(workload_of(shown))["placement"] == {"policy": "Spread", "antiAffinity": False}


REQUIRED, PREFERRED = "requiredDuringSchedulingIgnoredDuringExecution", "preferredDuringSchedulingIgnoredDuringExecution"


def apart(operator: str = "In", *values: str) -> dict[str, Any]:
    expression = {"key": "app", "operator": operator, "values": list(values)}
    return {"labelSelector": {"matchExpressions": [expression]}, "topologyKey": "kubernetes.io/hostname"}


@pytest.mark.parametrize(
    ("affinity", "is_apart", "is_warned"),
    [
        ({"podAntiAffinity": {REQUIRED: [apart("In", "web")]}}, True, False),
        ({"podAntiAffinity": {PREFERRED: [{"weight": 1, "podAffinityTerm": apart("In", "web")}]}}, False, False),
        ({"podAntiAffinity": {REQUIRED: [apart("In", "web")], PREFERRED: [{}]}, "nodeAffinity": {PREFERRED: [{}]}}, True, True),
        ({}, False, False),
    ],
)
def test_affinity_as_others_write_it(affinity: dict[str, Any], is_apart: bool, is_warned: bool) -> None:
    written = web()
    written["spec"]["template"]["spec"]["affinity"] = affinity
    written["spec"]["template"]["metadata"]["name"] = "web"
    workload = workload_of(written)
    assert stored(workload)["placement"]["antiAffinity"] is is_apart
    assert any("affinity" in path for path, _ in ignored_fields(workload)) is is_warned
    assert _missing(written, deployment_of({**workload, "spec": stored(workload)})) == set()


@pytest.mark.parametrize(
    "affinity",
    [
        {"podAntiAffinity": {REQUIRED: [apart("In", "other")]}},
        {"podAntiAffinity": {REQUIRED: [apart("In", "web", "other")]}},
        {"podAntiAffinity": {REQUIRED: [apart("Exists")]}},
        {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": []}}},
    ],
)
def test_other_affinity_is_refused_with_the_way_out(affinity: dict[str, Any]) -> None:
    written = web()
    written["spec"]["template"]["spec"]["affinity"] = affinity
    with pytest.raises(ManifestInvalid, match="choose nodes by nodeSelector"):
        read(json.dumps(written), "web.yaml")


def test_errors_name_the_fields_that_could_be_written() -> None:
    with pytest.raises(ManifestInvalid) as raised:
        read(WEB.replace("maxSurge: 25%", "maxSruge: 1").replace("spec:\n  ", "spec:\n  podNumber: 3\n  ", 1), "web.yaml")
    text = str(raised.value)
    assert "spec.strategy.rollingUpdate.maxSruge: unknown field, did you mean maxSurge?" in text
    assert "everyNode" not in text, "a Deployment has no such field"
    with pytest.raises(ManifestInvalid, match='apiVersion: must be "apps/v1", not "extensions/v1beta1"'):
        read(WEB.replace("apps/v1", "extensions/v1beta1"), "web.yaml")


def test_errors_name_the_fields_that_were_written() -> None:
    wrong = WEB.replace("image: nginx:1.25", "imgae: nginx:1.25").replace("disk: ssd", "disk: 7")
    with pytest.raises(ManifestInvalid) as raised:
        read(wrong, "web.yaml")
    found = {error.path: (error.line, error.message) for error in raised.value.errors}
    assert found["spec.template.spec.containers[0].imgae"] == (31, "unknown field, did you mean image?")
    assert found["spec.template.spec.nodeSelector.disk"][0] == 20
    with pytest.raises(ManifestInvalid, match=r"rollingUpdate\.maxSurge: must be a number of replicas or a share"):
        read(WEB.replace("25%", "25 %"), "web.yaml")


@pytest.mark.parametrize("part", ["spec", "metadata", "spec.template", "spec.template.spec", "spec.template.spec.containers"])
@pytest.mark.parametrize("value", [None, 7, "x", [1], {"y": 1}])
def test_any_other_form_is_refused_and_breaks_nothing(part: str, value: object) -> None:
    written = web()
    at = written
    *above, last = part.split(".")
    for step in above:
        at = at[step]
    at[last] = value
    with pytest.raises(ManifestInvalid):
        read(json.dumps(written), "web.yaml")


@pytest.mark.parametrize(
    ("at", "written", "said"),
    [
        ((), {"shareProcessNamespace": True, "hostPID": True}, "shareProcessNamespace: cannot be combined with hostPID"),
        ((), {"nodeName": "node-1"}, "nodeName: is not supported: select the node by its label"),
        ((), {"volumes": [{"name": "a", "iscsi": {"lun": 0}}]}, "iscsi: is not supported: ask the node's operator"),
        ((), {"hostNetwork": True, "dnsConfig": {"searches": ["a"]}}, "dnsConfig: hostNetwork is set"),
        (("containers", 0), {"lifecycle": {"postStart": {}}}, "postStart: needs exactly one of exec, httpGet, sleep"),
        (
            ("containers", 0),
            {"volumeMounts": [{"name": "a", "mountPath": "/a", "mountPropagation": "Bidirectional"}]},
            "mountPropagation: cannot be Bidirectional: no container mounts anything",
        ),
        (("containers", 0), {"lifecycle": {"preStop": {}}}, "preStop: needs exactly one of exec, httpGet, sleep"),
        (("containers", 0), {"lifecycle": {"preStop": {"httpGet": {"port": "none"}}}}, 'has no port with the name "none"'),
    ],
)
def test_what_cannot_be_had_is_refused_with_the_way_out(at: tuple[str | int, ...], written: dict[str, Any], said: str) -> None:
    deployment = web()
    part = deployment["spec"]["template"]["spec"]
    for step in at:
        part = part[step]
    part |= written
    with pytest.raises(ManifestInvalid) as refused:
        read(json.dumps(deployment), "web.yaml")
    assert re.search(said, "; ".join(f"{error.path}: {error.message}" for error in refused.value.errors))


def test_what_changes_nothing_is_said_where_it_matters() -> None:
    said = {path[-1] for path, _ in ignored_fields(workload_of(web(progressDeadlineSeconds=5)))}
    assert said == {"serviceAccountName", "progressDeadlineSeconds", "revisionHistoryLimit"}
    assert not list(ignored_fields({"kind": "Workload", "metadata": {"annotations": {OWNER.note: "[1]"}}})), (
        "users can write annotations"
    )


def test_the_fields_of_its_schema_are_those_that_are_read() -> None:
    fields = schema()["properties"]["spec"]["properties"]
    pod = fields["template"]["properties"]["spec"]["properties"]
    assert {*web()["spec"]} <= fields.keys()
    assert {*web()["spec"]["template"]["spec"]} <= pod.keys()
    assert {*web()["spec"]["template"]["spec"]["containers"][0]} <= pod["containers"]["items"]["properties"].keys()


def test_the_page_names_every_annotation() -> None:
    page = (ROOT / "docs" / "how-to" / "come-from-kubernetes.md").read_text()
    assert not [name for name in ANNOTATED if f"`{name}`" not in page]


PLAIN_FIELDS: dict[str, Any] = {
    "hostPID": False,
    "hostIPC": False,
    "shareProcessNamespace": False,
    "setHostnameAsFQDN": False,
    "schedulerName": "default-scheduler",
    "dnsPolicy": "ClusterFirst",
    "ephemeralContainers": [],
}


def test_what_tools_write_out_changes_nothing_and_is_not_remarked_on() -> None:
    written = web()
    plain = stored(workload_of(written))
    written["spec"]["template"]["spec"] |= PLAIN_FIELDS
    workload = workload_of(written)
    assert stored(workload) == plain
    assert not {path[-1] for path, _ in ignored_fields(workload)} & PLAIN_FIELDS.keys()
    assert _missing(written, deployment_of({**workload, "spec": stored(workload)})) == set()


def chooses(*terms: dict[str, Any]) -> dict[str, Any]:
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": list(terms)}]}}}


@pytest.mark.parametrize(
    ("terms", "selector"),
    [
        ([{"key": "kubernetes.io/os", "operator": "In", "values": ["linux"]}], {"disk": "ssd"}),
        ([{"key": "zone", "operator": "In", "values": ["a"]}], {"disk": "ssd", "zone": "a"}),
        ([{"key": "zone", "operator": "Gt", "values": ["1"]}], None),
    ],
)
def test_nodes_that_an_affinity_names_by_one_value_are_selected(terms: list[Any], selector: dict[str, str] | None) -> None:
    written = web()
    written["spec"]["template"]["spec"] |= {
        "affinity": chooses(*terms),
        "nodeSelector": {"disk": "ssd", "kubernetes.io/os": "linux"},
    }
    if selector is None:
        with pytest.raises(ManifestInvalid, match="choose nodes by nodeSelector"):
            read(json.dumps(written), "web.yaml")
        return
    workload = workload_of(written)
    assert stored(workload)["placement"]["nodeSelector"] == selector, "no node has a label for what all are"
    assert _missing(written, deployment_of({**workload, "spec": stored(workload)})) == set()
    workload["spec"]["placement"]["nodeSelector"] = {"zone": "c"}
    shown = deployment_of({**workload, "spec": stored(workload)})["spec"]["template"]["spec"]
    assert (shown["nodeSelector"]["zone"], "affinity" in shown) == ("c", selector == {"disk": "ssd"})


def test_an_init_container_that_asks_for_more_than_it_gets_is_remarked_on() -> None:
    def remarks(memory: str, **init: Any) -> set[str]:
        written = web()
        first = {"name": "first", "image": "a", "resources": {"requests": {"cpu": "50m", "memory": memory}}, **init}
        written["spec"]["template"]["spec"]["initContainers"] = [first]
        workload = workload_of(written)
        assert _missing(written, deployment_of({**workload, "spec": stored(workload)})) == set()
        return {message for path, message in ignored_fields(workload) if path[-1] == "resources"}

    assert remarks("64Mi") == set()
    assert remarks("65Mi") == {"is ignored: it gets what all containers request together, which is less memory"}
    assert remarks("65Mi", restartPolicy="Always") == set(), "a sidecar has what it asks for"


@pytest.mark.parametrize(
    ("status", "replicas", "ready"),
    [
        ({"replicas": 3, "readyReplicas": 3, "updatedReplicas": 3}, 3, 3),
        ({"replicas": 4, "readyReplicas": 3, "updatedReplicas": 1}, 1, 0),
        ({"replicas": 4, "readyReplicas": 4, "updatedReplicas": 2}, 2, 2),
        ({}, 0, 0),
    ],
)
def test_a_replica_set_counts_the_pods_of_its_own_template(status: dict[str, Any], replicas: int, ready: int) -> None:
    """Helm waits for those of the newest: never for those that an upgrade replaces."""
    counts = counts_of_newest(status)
    assert (counts["replicas"], counts["readyReplicas"]) == (replicas, ready)


@pytest.mark.parametrize(("value", "is_kept"), [("web", True), ("other", False)])
def test_a_selector_of_expressions_reads_back_while_it_finds_the_pods(value: str, is_kept: bool) -> None:
    selector = {"matchExpressions": [{"key": "app", "operator": "In", "values": [value]}]}
    shown = deployment_of(workload_of(manifest({}, selector=selector)))
    assert shown["spec"]["selector"] == (selector if is_kept else {"matchLabels": {"app": "web"}})
