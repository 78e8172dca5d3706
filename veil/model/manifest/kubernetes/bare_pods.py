"""A Pod without an owner, as `kubectl run` makes one, is a Workload with one replica, which has the workload's own name."""

import hashlib
from collections.abc import Iterator
from typing import Any

from veil.base.types import Obj
from veil.model.kube_rules import ephemeral
from veil.model.kube_rules.selectors import dig
from veil.model.manifest import schemas
from veil.model.manifest.ending import ends
from veil.model.manifest.kubernetes import pod_owners
from veil.model.manifest.kubernetes.pod_owners import PodOwner
from veil.model.manifest.kubernetes.pods import OWN_NAME, described, is_bare, template_schema
from veil.model.manifest.kubernetes.spreading import CONSTRAINTS
from veil.model.manifest.schemas import Schema
from veil.model.manifest.values.located import Path
from veil.model.wire.names import NAME_MAX_CHARS, is_name_of

VERSION = "v1"
KIND = "Pod"

OF_INSTANCE = ("nodeName", ephemeral.FIELD)
"""A running Pod shows these fields, which its Workload lacks."""

_DIGEST_CHARS = 10
_OF_TOOLS = ("veil.dev/", "kubectl.kubernetes.io/")

_STATUS = """What its only replica does.

podIP and each container's own state follow the phase by a moment. Only home nodes have them, and not for a member that is a
Kubernetes cluster. Without them all containers show the Pod's state, and times that enclose their run. The runtime docker
reports no podIP. A termination message comes only from /dev/termination-log unless the Pod has once, and never from a Pod with
a dataset. There is no hostIP, imageID or qosClass.

A fieldRef does not see the labels controller-uid, pod-template-hash and controller-revision-hash: use job-name, or a label of
the template.

A request for the log of a Pod without a node fails with 400, where Kubernetes sends an empty log.

Of the kinds with pods, only a single Pod can have dots in its name. Its Workload, its events and its own programs then have a
name with dashes and a digest.

Only a single Pod can be labelled. It runs again if you change or remove a label or an annotation that it reads by fieldRef, or
any label of one that has a podAntiAffinity or topologySpreadConstraints. A file with all of them does not get added ones.

A deleted single Pod without finalizers is gone at once. veil get instances lists it until its containers have stopped."""

OWNER = PodOwner(VERSION, KIND, ignored={}, kept=(), unspread="Veil keeps only the pods of one workload apart: use a Deployment")


def holds(workload: Obj) -> bool:
    """True if the Workload is shown as a Pod without an owner."""
    return is_bare(workload.get("spec") or {})


def workload_of(pod: Obj) -> Obj:
    """Returns the Workload that such a Pod stands for."""
    if not isinstance(pod.get("spec"), dict):
        return OWNER.workload_of(pod, _to_workload_spec)
    metadata = pod.get("metadata")
    template = {"metadata": _of_template(metadata, pod), "spec": pod["spec"]}
    new = OWNER.workload_of({**pod, "spec": {"template": template}}, _to_workload_spec)
    name = dig(metadata, ["name"])
    if not isinstance(name, str) or workload_name(name) == name or not isinstance(new["metadata"].get("annotations"), dict):
        return new
    kept = OWNER.ignored_fields(new)
    kept.metadata["name"] = name
    return OWNER.with_note(new | {"metadata": new["metadata"] | {"name": workload_name(name)}}, kept)


def workload_name(name: str) -> str:
    """Returns the name of a Pod's Workload. Nodes accept none with dots, so such a Pod's has dashes and a digest."""
    if "." not in name or not is_name_of("ConfigMap", name):  # Kubernetes has one rule for both kinds
        return name
    start = name.replace(".", "-")[: NAME_MAX_CHARS - _DIGEST_CHARS - 1]
    return f"{start}-{hashlib.sha256(name.encode()).hexdigest()[:_DIGEST_CHARS]}"


def _of_template(metadata: object, pod: Obj) -> Obj:
    """Returns the labels and annotations that its programs ask for. All others can change while it runs."""
    if not isinstance(metadata, dict):
        return {}
    paths = set(field_paths(pod["spec"]))
    texts_by_part = {}
    affinity = pod["spec"].get("affinity")
    if pod["spec"].get(CONSTRAINTS) or (isinstance(affinity, dict) and affinity.get("podAntiAffinity")):
        paths.add("metadata.labels")  # the selectors of these rules are checked against the labels
    for part in ("labels", "annotations"):
        written = metadata[part] if isinstance(metadata.get(part), dict) else {}
        whole = (written if part == "labels" else _own_annotations(written)) if f"metadata.{part}" in paths else {}
        texts_by_part[part] = {
            name: text for name, text in written.items() if name in whole or f"metadata.{part}['{name}']" in paths
        }
    return {part: texts for part, texts in texts_by_part.items() if texts}


def _own_annotations(annotations: Obj) -> Obj:
    """Returns the author's annotations. Those of Veil and kubectl are left out, because they change without the author."""
    return {name: text for name, text in annotations.items() if not str(name).startswith(_OF_TOOLS)}


def with_stored_metadata(new: Obj, live: Obj) -> Obj:
    """Returns ``new`` with the stored template's labels and annotations if the Pod still has them, so it does not restart.

    Templates have all of them if their programs ask for all, and all labels if a release before 0.8.0 stored them.
    """
    if new["kind"] != "Workload" or not (holds(new) and holds(live)):
        return new
    template = new["spec"]["template"]
    stored = live["spec"]["template"]
    if set(field_paths(template)) != set(field_paths(stored)):
        return new
    metadata = dict(template.get("metadata", {}))
    for part in ("labels", "annotations"):
        given, wanted, before = (dig(obj, ["metadata", part]) or {} for obj in (new, template, stored))
        is_whole = part == "labels" or "metadata.annotations" in field_paths(template)
        if is_whole and wanted.items() <= given.items() and before.items() <= given.items():
            metadata[part] = before
    metadata = {part: texts for part, texts in metadata.items() if texts}
    if metadata == template.get("metadata", {}):
        return new
    rest = {name: value for name, value in template.items() if name != "metadata"}
    return {**new, "spec": {**new["spec"], "template": rest | ({"metadata": metadata} if metadata else {})}}


def _labels_in(template: Obj) -> Obj:
    return dict((template.get("metadata") or {}).get("labels") or {})


def field_paths(part: Any) -> Iterator[str]:
    if isinstance(part, list):
        for item in part:
            yield from field_paths(item)
    elif isinstance(part, dict):
        for name, value in part.items():
            if name == "fieldPath" and isinstance(value, str):
                yield value
            yield from field_paths(value)


def _to_workload_spec(spec: Obj) -> None:
    template = spec.get("template")
    if isinstance(template, dict):
        template["identity"] = OWN_NAME
        if ends(template):
            spec["parallelism"] = 1
        elif _names_a_claim(template):
            spec["strategy"] = {"type": "Recreate"}  # a Pod is one program: its successor must not open the same files beside it


def _names_a_claim(template: Obj) -> bool:
    """True if a volume names a claim. The template may be malformed: no schema has checked it yet."""
    volumes = template.get("volumes")
    return isinstance(volumes, list) and any(isinstance(volume, dict) and "persistentVolumeClaim" in volume for volume in volumes)


def pod_of(workload: Obj) -> Obj:
    """Returns a valid Workload as such a Pod: the inverse of :func:`workload_of`.

    Its status says that nothing is known of it yet.
    """
    pod = OWNER.to_kubernetes(workload, lambda spec, labels, kept: None)
    template = pod["spec"].get("template") or {"spec": {}}
    spec = {name: value for name, value in template["spec"].items() if name != "identity"}
    if isinstance(name := dig(template, ["metadata", "name"]), str) and workload_name(name) == pod["metadata"]["name"]:
        pod["metadata"]["name"] = name
    return {**pod, "spec": spec, "status": {"phase": "Pending"}}


def running(workload: Obj, pod: Obj) -> Obj:
    """Returns the ``pod`` that shows the Instance of ``workload``, with what its author wrote."""
    written = pod_of(workload)
    names = ("name", "uid", "annotations", "ownerReferences", "finalizers", "deletionTimestamp", "deletionGracePeriodSeconds")
    own = {name: written["metadata"][name] for name in names if name in written["metadata"]}
    veil_labels = {name: value for name, value in pod["metadata"]["labels"].items() if name.startswith("veil.dev/")}
    own["labels"] = (written["metadata"].get("labels") or {}) | _labels_in(workload["spec"]["template"]) | veil_labels
    return {
        **pod,
        "metadata": {name: value for name, value in pod["metadata"].items() if name not in ("ownerReferences", "finalizers")}
        | own,
        "spec": written["spec"] | {name: pod["spec"][name] for name in OF_INSTANCE if name in pod["spec"]},
    }


def ignored(workload: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each field of the Pod behind ``workload`` that has no effect, with the reason."""
    for path, why in OWNER.ineffective_fields(workload):
        yield of_pod(path), why


def schema() -> Schema:
    """Returns the schema of such a Pod, made of the Workload's, for clients that ask which fields there are."""
    whole = OWNER.schema({})
    spec = template_schema(schemas.schema("Workload"))["properties"]["spec"]
    status = described(_STATUS, {})
    return {
        **whole,
        "description": "A Workload of one replica.",
        "properties": {**whole["properties"], "spec": spec, "status": status},
    }


def written_at(path: Path) -> Path:
    """Returns where such a Pod has what a Workload has at ``path``."""
    return of_pod(pod_owners.written_at(path))


def of_pod(path: Path) -> Path:
    """Returns where such a Pod has what other kinds have at ``path``."""
    match path:
        case ("spec", "template", "metadata", *rest):
            return ("metadata", *rest)
        case ("spec", "template", "spec", *rest):
            return ("spec", *rest)
        case ("spec", "template"):
            return ("spec",)
    return path
