"""Converts between a Workload and Kubernetes' kinds that own pods, such as a Deployment. It has what all those kinds share.

One Workload is read and written under its own kind and under one of these. A Workload's field that they lack is shown as an
annotation of ``ANNOTATED``. Their fields that Veil has no use for are kept in an annotation on the node that got the write. So a
read shows what was written, and tools that compare find no difference.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from veil.base.types import LABEL_WORKLOAD, Obj
from veil.model.manifest import schemas
from veil.model.manifest.kubernetes import stand_ins
from veil.model.manifest.kubernetes.node_affinity import REQUIRED
from veil.model.manifest.kubernetes.pod_placement import unmet
from veil.model.manifest.kubernetes.pods import (
    IgnoredFields,
    described,
    ignored_schemas,
    pod_of,
    pop_fields,
    template_of,
    template_schema,
)
from veil.model.manifest.kubernetes.spreading import OwnPods
from veil.model.manifest.schemas import API_VERSION, Schema
from veil.model.manifest.sidecars import SMALLER, differing_resources, larger
from veil.model.manifest.values import gpus, organisations
from veil.model.manifest.values.located import Path

_YES_NO = {"true": True, "false": False}

ANNOTATED: Mapping[str, tuple[tuple[str, ...], object]] = {
    "veil.dev/confidential": (("confidential",), True),
    "veil.dev/policy": (("placement", "policy"), "BinPack"),
    "veil.dev/region": (("placement", "region"), None),
    "veil.dev/vouched-labels": (("placement", "vouchedLabels"), None),
    organisations.ANNOTATION: (("placement", organisations.FIELD), None),
    "veil.dev/network": (("template", "network"), "bridge"),
    "veil.dev/fencing": (("template", "fencing"), None),
    "veil.dev/runtime-class": (("template", "runtimeClass"), None),
    "veil.dev/gpu-model": (("template", "gpuModel"), None),
    "veil.dev/gpu-memory": (("template", "gpuMemory"), None),
}
"""Kubernetes' kinds have these fields of a Workload's spec as annotations.

Each annotation maps to the field's path, and to its value when the annotation is absent (None leaves the field out).

Their template is sealed unless it says otherwise: the author of one does not expect its variables to be published. Its containers
always have a network.
"""

TOGETHER = "veil.dev/together"
"""Kubernetes' kinds have a Workload's ``together`` as this annotation."""

CHOSEN_RULES = "veil.dev/pod-rules"
"""This annotation chooses whether an object's pods run by Kubernetes' rules."""

_LEFT_OUT = ""
"""The annotation has this value for a field that has a default here and is not in the Workload."""

_READ: Obj = {
    "template": {"metadata": None, "spec": None},
    "updateStrategy": {"type": None, "rollingUpdate": {"partition": None}},
}
"""The translation reads these fields one by one, so no schema sees the others beside them."""


def as_annotation(value: object) -> str:
    """Returns a field of ``ANNOTATED`` as its annotation has it."""
    if isinstance(value, list):
        return ",".join(map(str, value))
    return str(value).lower() if isinstance(value, bool) else str(value)


def _as_field(name: str, text: Any) -> object:
    if name == organisations.ANNOTATION and isinstance(text, str) and text != _LEFT_OUT:
        return [part.strip() for part in text.split(",")]
    return _YES_NO.get(text, text)


class PodOwner(NamedTuple):
    """Describes one of Kubernetes' kinds that own pods."""

    api_version: str
    kind: str
    ignored: Mapping[str, str]
    """These fields of its spec change nothing here; each maps to what its author should know."""
    kept: tuple[str, ...]
    """These further fields are only kept, to be shown again."""
    unspread: str = ""
    """Why spreading does not apply to its pods; empty if it applies."""

    @property
    def note(self) -> str:
        """Returns the name of the annotation that keeps what was written and means nothing here."""
        return f"veil.dev/{self._own}"

    @property
    def _own(self) -> str:
        return self.kind.lower()

    @property
    def _read(self) -> tuple[str, ...]:
        return (*_READ,) if self.kind == "StatefulSet" else ("template",)

    def pods_of(self, workload: Obj) -> OwnPods:
        """Returns the labels, name and namespace by which selectors find the pods of a valid Workload."""
        template = (workload.get("spec") or {}).get("template") or {}
        return self._pods(workload["metadata"], (template.get("metadata") or {}).get("labels") or {})

    def _pods(self, metadata: Obj, labels: Obj) -> OwnPods:
        return OwnPods(labels, metadata.get("name", ""), metadata.get("namespace", ""), self.unspread)

    def ignored_fields(self, workload: Obj) -> IgnoredFields:
        """Returns the ignored fields that the annotation of ``workload`` keeps."""
        return IgnoredFields.read((workload["metadata"].get("annotations") or {}).get(self.note, ""), self._own)

    def with_note(self, workload: Obj, kept: IgnoredFields) -> Obj:
        """Returns ``workload`` with an annotation that keeps ``kept``."""
        annotations = {**(workload["metadata"].get("annotations") or {}), self.note: kept.text(self._own)}
        if not annotations[self.note]:
            del annotations[self.note]
        return {**workload, "metadata": {**workload["metadata"], "annotations": annotations}}

    def workload_of(self, obj: Obj, change: Callable[[Obj], None]) -> Obj:
        """Returns the Workload that ``obj`` stands for. What is malformed is left to the Workload's schema.

        ``change`` turns the remaining fields of its spec into a Workload's, in place, after the template has been converted.
        """
        new: Obj = {**obj, "apiVersion": API_VERSION, "kind": "Workload"}
        new.pop("status", None)
        metadata = obj.get("metadata")
        spec = obj.get("spec")
        annotations = (metadata.get("annotations") or {}) if isinstance(metadata, dict) else None
        if not isinstance(metadata, dict) or not isinstance(annotations, dict) or not isinstance(spec, dict):
            return new
        annotations = dict(annotations)
        spec = dict(spec)
        kept = IgnoredFields()
        kept.own = pop_fields(spec, (*self.kept, *self.ignored))
        kept.unread = {name: rest for name in self._read if (rest := _beside(spec.get(name), _READ[name]))}
        if isinstance(spec.get("template"), dict):
            placement, spec["template"] = template_of(spec["template"], kept, self._pods(metadata, {}))
            spec |= {"placement": placement} if placement else {}
        change(spec)
        has_template = isinstance(spec.get("template"), dict)
        for name, (path, default) in ANNOTATED.items():
            annotation = annotations.pop(name, None)
            value = default if annotation is None else _as_field(name, annotation)
            if annotation is not None and value == default:
                kept.defaults[name] = annotation
            if value not in (None, _LEFT_OUT) and (has_template or (annotation is not None and path[0] != "template")):
                _set(spec, path, value)
        if annotations.get(TOGETHER, "false") not in ("false", False):
            annotation = annotations.pop(TOGETHER)
            spec["together"] = annotation == "true" or annotation
            kept.wishes["together"] = True
        if has_template and spec["template"].get("hostNetwork") and spec["template"].pop("network", None) == "none":
            annotations["veil.dev/network"] = "none"  # it has no effect, and validation says so
        annotations |= {self.note: kept.text(self._own)}
        annotations = {name: note for name, note in annotations.items() if note}
        return {**new, "metadata": {**metadata, "annotations": annotations}, "spec": spec}

    def to_kubernetes(self, workload: Obj, change: Callable[[Obj, Obj, Obj], None]) -> Obj:
        """Returns a valid Workload as this kind, without its status: the inverse of :meth:`workload_of`.

        ``change`` turns the rest of the spec into this kind's, in place. It also gets the labels of the pods, and the kept fields
        of the spec. It removes from these each field that it sets itself.
        """
        metadata = dict(workload["metadata"])
        spec = dict(workload.get("spec") or {})
        annotations = dict(metadata.get("annotations") or {})
        kept = IgnoredFields.read(annotations.pop(self.note, ""), self._own)
        template = dict(spec.pop("template", None) or {})
        placement = dict(spec.pop("placement", None) or {})
        parts = {"placement": placement, "template": template, "confidential": spec.pop("confidential", False)}
        for name, (path, default) in ANNOTATED.items():
            value = _pop(parts, path)
            is_meaningless = path[0] == "template" and (
                not template or (template.get("hostNetwork") and path[1] not in gpus.FIELDS)
            )
            if (value != default or name in kept.defaults) and not is_meaningless:
                annotations[name] = _LEFT_OUT if value is None else as_annotation(value)
        if spec.pop("together", False) or kept.wishes.get("together") is False:
            annotations[TOGETHER] = "true"
        labels: Obj = {}
        if template:
            pod_metadata = kept.metadata | (template.pop("metadata", None) or {})
            labels = pod_metadata.get("labels") or {LABEL_WORKLOAD: metadata["name"]}
            pod_metadata["labels"] = labels
            spec["template"] = {"metadata": pod_metadata, "spec": pod_of(template, placement, self._pods(metadata, labels), kept)}
        change(spec, labels, kept.own)
        spec |= kept.own
        for name in (name for name in self._read if name in spec and isinstance(kept.unread.get(name), dict)):
            spec[name] = _joined(spec[name], _beside(kept.unread[name], _READ[name]))
        if annotations:
            metadata["annotations"] = annotations
        else:
            metadata.pop("annotations", None)
        rest = {name: value for name, value in workload.items() if name != "status"}
        return {**rest, "apiVersion": self.api_version, "kind": self.kind, "metadata": metadata, "spec": spec}

    def kept_of(self, workload: Obj) -> Obj:
        """Returns the fields of the written spec that have no effect here."""
        return self.ignored_fields(workload).own

    def ineffective_fields(self, workload: Obj) -> Iterator[tuple[Path, str]]:
        """Yields the fields of ``workload`` that have no effect, where that depends on more than one field."""
        kept = self.ignored_fields(workload)
        template = (workload.get("spec") or {}).get("template") or {}
        if template and "selector" in kept.own and not self.pods_of(workload).are_found_by(kept.own["selector"]):
            yield (
                ("spec", "selector"),
                f"is ignored: a {self.kind} owns the pods of its template, and it does not match their labels",
            )
        for index, init in enumerate(template.get("initContainers") or ()):
            where = ("spec", "template", "spec", "initContainers", index)
            written = kept.containers.get(init["name"], {})
            gets_total = "is ignored: it gets what all containers request together, which is"
            if larger_resources := larger(written, template):
                yield (*where, "resources"), f"{SMALLER} {' and '.join(larger_resources)}"
            elif other_resources := differing_resources(written, template):
                yield (*where, "resources"), f"{gets_total} another amount of {' and '.join(other_resources)}"
            if written.get("ports"):
                yield (*where, "ports"), "is ignored: only a container that keeps running has ports"
        for kind in ("initContainers", "containers"):
            for index, container in enumerate(template.get(kind) or ()):
                if stand_ins.asks_for_uid(kept.containers.get(container["name"], {}).get(stand_ins.KEPT)):
                    yield ("spec", "template", "spec", kind, index, "env"), f"gets the pod's name for {stand_ins.UID}"
        for below, why in unmet(kept.pod, self.pods_of(workload)):
            yield ("spec", "template", "spec", *below), f"is ignored: {why}"

    def schema(self, fields: Schema) -> Schema:
        """Returns the schema of this kind, whose spec has its own ``fields``, for clients that ask which fields there are."""
        workload = schemas.schema("Workload")
        spec = fields | ignored_schemas(self.ignored) | {"template": template_schema(workload)}
        properties = {
            "apiVersion": {"type": "string", "description": self.api_version},
            "kind": {"type": "string", "description": self.kind},
            "metadata": workload["properties"]["metadata"],
            "spec": described(workload["properties"]["spec"]["description"], spec) | {"required": ["template"]},
            "status": workload["properties"]["status"],
        }
        return described("A Workload, seen through Kubernetes' schema.", properties)


def written_at(path: Path) -> Path:
    """Returns where Kubernetes' kinds have what a Workload has at ``path``, as far as that is the same in all of them."""
    match path:
        case ("spec", "template", "metadata", *_):
            return path
        case ("spec", "template", "podRules", *rest) | ("spec", "template", *rest):
            return _annotation_path(path) or ("spec", "template", "spec", *rest)
        case ("spec", "placement", ("nodeSelector" | "tolerations") as name, *rest):
            return ("spec", "template", "spec", name, *(rest if name == "nodeSelector" else ()))
        case ("spec", "together"):
            return ("metadata", "annotations", TOGETHER)
        case ("spec", "placement", "nodeAffinity", *rest):
            return ("spec", "template", "spec", "affinity", "nodeAffinity", REQUIRED, "nodeSelectorTerms", *rest)
        case ("spec", "placement" | "confidential", *_):
            return _annotation_path(path) or ("spec", "template", "spec", "affinity")
    return path


def _beside(value: object, read: Obj) -> Obj:
    """Returns the parts of ``value`` that ``read`` does not name."""
    fields = value if isinstance(value, dict) else {}
    below = {name: rest for name, inner in read.items() if inner and (rest := _beside(fields.get(name), inner))}
    return {name: field for name, field in fields.items() if name not in read and field is not None} | below


def _joined(part: Obj, beside: Obj) -> Obj:
    """Returns ``part`` with what :func:`_beside` took out of it."""
    return beside | {name: _joined(value, beside[name]) if name in beside else value for name, value in part.items()}


def _annotation_path(path: Path) -> Path:
    return next((("metadata", "annotations", name) for name, (place, _) in ANNOTATED.items() if path[1:] == place), ())


def _set(spec: Obj, path: tuple[str, ...], value: object) -> None:
    *above, last = path
    for part in above:
        spec = spec.setdefault(part, {})
    spec.setdefault(last, value)


def _pop(spec: Obj, path: tuple[str, ...]) -> Any:
    *above, last = path
    for part in above:
        spec = spec[part]
    return spec.pop(last, None)
