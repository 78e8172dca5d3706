"""Veil and a real API server get the same objects: they accept the same empty texts, read the same back, and print the same.

The constants list the differences that remain. docs/reference/kubernetes-rules.md has them in words.
"""

import re
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest

from tests.kube_rules.real_api import CORE, RealApi
from tests.unit.api.verbs.home_node import RICH, HomeNode, home_node, named, resource_of
from veil.api.kinds import POD
from veil.api.kubernetes.pod_status import PodStatus
from veil.api.kubernetes.tables import table
from veil.base.types import Obj
from veil.client.requests import MERGE, TABLE
from veil.errors import InvalidInput, ManifestInvalid
from veil.model.kube_rules.quantity import parse_bytes, parse_cpu
from veil.model.manifest.fates import messages

OBJECTS = [obj for obj in RICH if messages.message_of(obj["apiVersion"], obj["kind"])]

NOT_EMPTIED: tuple[str, ...] = ("ContainerPort.name", "IngressTLS.secretName")
NOT_EMPTIED += ("Container.restartPolicy", "PodSpec.runtimeClassName", "PodSpec.preemptionPolicy")
"""The manifests' probe and issuer need the first two. The others are pointers, of which Kubernetes checks an empty one badly."""

OF_THE_SERVER = re.compile(
    r"\.status|\.metadata\.(managedFields|uid|resourceVersion|creationTimestamp|generation)|.*controller-uid"
    r"|\.spec\.(clusterIP|homePeers|names|unlistedPorts|selector.matchLabels.batch)|.*deployment.kubernetes.io/revision"
)
"""Each server fills these in by itself."""

NOT_FILLED_IN = re.compile(
    r".*\.(imagePullPolicy|terminationMessage(Path|Policy)|dnsPolicy|schedulerName|serviceAccount|preemptionPolicy|priority)$"
    r"|.*\.(revisionHistoryLimit|progressDeadlineSeconds|manualSelector|podReplacementPolicy|volumeMode|nodePort)$"
    r"|\.spec\.(persistentVolumeClaimRetentionPolicy|clusterIPs|ipFamil|internalTrafficPolicy|behavior|finalizers|tolerations)"
    r"|\.spec\.\w*[cC]ontainers\[\d\]\.resources\.requests|\.metadata\.(finalizers|labels|annotations\.deprecated)|.*job-name$"
)
"""Kubernetes adds these defaults to what was written, and Veil does not."""

OTHER_CELLS = {
    "Service": ("Cluster-IP", "Port(s)"),  # a port of UDP gets no node port, and the write warns of that
    "Job": ("Completions", "Duration", "Selector"),
    "StatefulSet": ("Ready",),
    "DaemonSet": ("Desired",),
    "HorizontalPodAutoscaler": ("Targets",),
}
"""These cells have an address, a selector or a spelling of their server's, or figures that no controller has written here."""


@pytest.fixture
async def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[HomeNode]:
    monkeypatch.setattr("veil.client.api.USER_AGENT", "kubectl")
    async with home_node(tmp_path) as node:
        yield node


@pytest.fixture(scope="module", autouse=True)
def account_of_pods(api: RealApi) -> None:
    api.create(f"{CORE}/serviceaccounts", {"metadata": {"name": "web"}})


def collection_of(obj: Obj) -> str:
    resource = resource_of(obj)
    return resource.path("default" if resource.namespaced else "")


def with_own_name(obj: Obj) -> Obj:
    """Returns ``obj`` under a name that no other test has on the shared server."""
    return obj | {"metadata": obj["metadata"] | {"name": f"read-{obj['metadata']['name']}"}}


def leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    if isinstance(value, dict):
        for name, below in value.items():
            yield from leaves(below, f"{path}.{name}")
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from leaves(item, f"{path}[{index}]")
    else:
        yield path, value


def means_the_same(ours: Any, theirs: Any) -> bool:
    """Veil shows a quantity as it was spelled, and also shows a zero that was written."""
    if ours == theirs or (theirs is None and not ours):
        return True
    for parse in (parse_cpu, parse_bytes):
        with suppress(InvalidInput):
            if parse(ours) == parse(theirs):
                return True
    return False


def cells_of(printed: Obj) -> dict[str, str]:
    """Returns the first row by the names of its columns, with a star for those of -o wide, without times."""
    cells = zip(printed["columnDefinitions"], printed["rows"][0]["cells"], strict=True)
    return {
        column["name"] + "*" * column["priority"]: "" if column["name"] in ("Age", "Created At") else str(cell)
        for column, cell in cells
    }


def text_fields(value: Any, message: str, path: tuple[Any, ...] = ()) -> Iterator[tuple[str, tuple[Any, ...]]]:
    """Yields the name and a place of each text that the parts of ``value`` can have."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from text_fields(item, message, (*path, index))
        return
    for name, field in messages.fields_of(message).items():
        if field.type in ("text", "number or text") and field.form in ("one", "unless zero"):
            yield f"{messages.short(message)}.{name}", (*path, name)
        elif name in value and field.form != "map":
            yield from text_fields(value[name], field.type, (*path, name))


@pytest.mark.parametrize("obj", OBJECTS, ids=named)
async def test_an_empty_text_that_kubernetes_accepts_is_accepted(api: RealApi, home: HomeNode, obj: Obj) -> None:
    obj = obj | {"metadata": obj["metadata"] | {"name": "empty"}}
    refused = []
    accepted = 0
    for name, (*above, last) in dict(text_fields(obj, messages.message_of(obj["apiVersion"], obj["kind"]))).items():
        part = changed = deepcopy(obj)
        for step in above:
            part = part[step]
        part[last] = ""
        if name not in NOT_EMPTIED and api.ask("POST", collection_of(obj), changed, dryRun="All").is_accepted:
            accepted += 1
            try:
                await home.client.create(resource_of(obj), changed, "default" * resource_of(obj).namespaced, dry_run=True)
            except ManifestInvalid as error:
                refused.append(f"{name}: {error}")
    assert accepted
    assert refused == []


@pytest.mark.parametrize("obj", [*map(with_own_name, OBJECTS)], ids=named)
async def test_an_object_reads_back_and_is_printed_as_by_kubernetes(api: RealApi, home: HomeNode, obj: Obj) -> None:
    api.create(collection_of(obj), obj)
    name = obj["metadata"]["name"]
    theirs = dict(leaves(api.ask("GET", f"{collection_of(obj)}/{name}").body))
    ours = dict(leaves(await home.apply(obj)))
    written = dict(leaves(obj))
    differences = {
        path: (ours.get(path), theirs.get(path))
        for path in ours.keys() | theirs.keys()
        if not OF_THE_SERVER.match(path)
        and not (path not in ours and path not in written and NOT_FILLED_IN.match(path))
        and not means_the_same(ours.get(path), theirs.get(path))
    }
    assert differences == {}

    their_cells = cells_of(api.ask("GET", f"{collection_of(obj)}/{name}", accept=TABLE).body)
    our_cells = cells_of(await home.client.get(resource_of(obj), name, "default" * resource_of(obj).namespaced, table=True))
    assert list(our_cells)[: len(their_cells)] == list(their_cells)
    assert all(column.endswith("*") for column in our_cells.keys() - their_cells.keys())
    compared = [column for column in their_cells if column.rstrip("*") not in OTHER_CELLS.get(obj["kind"], ())]
    assert [our_cells[column] for column in compared] == [their_cells[column] for column in compared]


def ended(name: str, reason: str, code: int) -> Obj:
    return {"name": name, "state": {"terminated": {"reason": reason, "exitCode": code}}}


DONE = ended("first", "Completed", 0)
STATUSES: dict[str, Obj] = {
    "Init:0/1": {"phase": "Creating", "reason": "Initializing", "containers": [{"name": "first", "state": {"running": {}}}]},
    "Init:StartError": {"phase": "Failed", "reason": "Error", "containers": [ended("first", "StartError", 128)]},
    "Init:Error": {"phase": "Failed", "reason": "Error", "containers": [ended("first", "Error", 1)]},
    "Init:CrashLoopBackOff": {"phase": "Creating", "reason": "CrashLoopBackOff", "containers": [{"name": "first"}]},
    "Init:ImagePullBackOff": {"phase": "Creating", "reason": "ImagePullBackOff"},
    "PodInitializing": {"phase": "Creating", "reason": "ContainerCreating", "containers": [DONE]},
    "CrashLoopBackOff": {"phase": "Creating", "reason": "CrashLoopBackOff", "containers": [DONE]},
    "Running": {"phase": "Running", "ready": True},
    "Completed": {"phase": "Succeeded", "reason": "Completed"},
    **{
        reason: {"phase": "Failed", "reason": "BackoffLimitExceeded", "containers": [DONE, ended("main", reason, code)]}
        for reason, code in (("StartError", 128), ("Error", 1), ("OOMKilled", 137))
    },
}


@pytest.mark.parametrize("word", STATUSES)
def test_a_pods_status_is_printed_as_by_kubernetes(api: RealApi, word: str) -> None:
    spec = {"initContainers": [{"name": "first", "image": "a"}], "containers": [{"name": "main", "image": "a"}]}
    name = word.lower().replace(":", "-").replace("/", "-")
    pod = {"metadata": {"name": name}, "spec": spec, "status": PodStatus("uid", spec, STATUSES[word]).to_kubernetes()}
    api.create(f"{CORE}/pods", pod)
    assert api.ask("PATCH", f"{CORE}/pods/{name}/status", {"status": pod["status"]}, form=MERGE).is_accepted
    theirs = cells_of(api.ask("GET", f"{CORE}/pods/{name}", accept=TABLE).body)
    assert cells_of(table(POD, [pod], {}, now_s=0)) == theirs
    assert theirs["Status"] == word
