"""Kubernetes' kinds that own pods are forms of a Workload: they have a pod below their spec, and other fields elsewhere.

One Workload is read and written under its own kind and under one of these. What a Workload has and they have no field for is
shown as an annotation of ``ANNOTATED``. What they say and Veil has no use for is kept in an annotation of the node that was
asked, so that reading shows what was written and tools that compare find no difference.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from veil.manifest import schemas
from veil.manifest.kubernetes import stand_ins
from veil.manifest.kubernetes.node_affinity import REQUIRED
from veil.manifest.kubernetes.pod_placement import unmet
from veil.manifest.kubernetes.pods import (
    IgnoredFields,
    described,
    ignored_schemas,
    pod_of,
    pop_fields,
    template_of,
    template_schema,
)
from veil.manifest.kubernetes.spreading import OwnPods
from veil.manifest.schemas import API_VERSION, Schema
from veil.manifest.sidecars import SMALLER, larger, unlike
from veil.manifest.values import gpus, organisations
from veil.manifest.values.located import Path
from veil.types import LABEL_WORKLOAD, Obj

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
"""Kubernetes' kinds have these fields of a Workload's spec as annotations; each has a value without one (None: left out).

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


def _as_field(name: str, said: Any) -> object:
    if name == organisations.ANNOTATION and isinstance(said, str) and said != _LEFT_OUT:
        return [one.strip() for one in said.split(",")]
    return _YES_NO.get(said, said)


class PodOwner(NamedTuple):
    """Describes one of Kubernetes' kinds that own pods."""

    api_version: str
    kind: str
    ignored: Mapping[str, str]
    """These fields of its spec change nothing here; each maps to what its author should know."""
    kept: tuple[str, ...]
    """These further fields are only kept, to be shown again."""
    unspread: str = ""
    """Why there is nothing to spread among its pods; empty where there is."""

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
        """Returns what selectors can find the pods of a valid Workload by."""
        template = (workload.get("spec") or {}).get("template") or {}
        return self._pods(workload["metadata"], (template.get("metadata") or {}).get("labels") or {})

    def _pods(self, metadata: Obj, labels: Obj) -> OwnPods:
        return OwnPods(labels, metadata.get("name", ""), metadata.get("namespace", ""), self.unspread)

    def noted(self, workload: Obj) -> IgnoredFields:
        """Returns what the annotation of ``workload`` keeps."""
        return IgnoredFields.read((workload["metadata"].get("annotations") or {}).get(self.note, ""), self._own)

    def with_note(self, workload: Obj, kept: IgnoredFields) -> Obj:
        """Returns ``workload`` with an annotation that keeps ``kept``."""
        notes = {**(workload["metadata"].get("annotations") or {}), self.note: kept.text(self._own)}
        if not notes[self.note]:
            del notes[self.note]
        return {**workload, "metadata": {**workload["metadata"], "annotations": notes}}

    def workload_of(self, obj: Obj, change: Callable[[Obj], None]) -> Obj:
        """Returns the Workload that ``obj`` stands for. ``change`` turns the fields of its spec into a Workload's, in place, once
        the template is one. What has another form than it should is left to the Workload's schema."""
        new: Obj = {**obj, "apiVersion": API_VERSION, "kind": "Workload"}
        new.pop("status", None)
        metadata, spec = obj.get("metadata"), obj.get("spec")
        notes = (metadata.get("annotations") or {}) if isinstance(metadata, dict) else None
        if not isinstance(metadata, dict) or not isinstance(notes, dict) or not isinstance(spec, dict):
            return new
        notes, spec, kept = dict(notes), dict(spec), IgnoredFields()
        kept.own = pop_fields(spec, (*self.kept, *self.ignored))
        kept.unread = {name: rest for name in self._read if (rest := _beside(spec.get(name), _READ[name]))}
        if isinstance(spec.get("template"), dict):
            placement, spec["template"] = template_of(spec["template"], kept, self._pods(metadata, {}))
            spec |= {"placement": placement} if placement else {}
        change(spec)
        whole = isinstance(spec.get("template"), dict)
        for name, (path, otherwise) in ANNOTATED.items():
            said = notes.pop(name, None)
            value = otherwise if said is None else _as_field(name, said)
            if said is not None and value == otherwise:
                kept.defaults[name] = said
            if value not in (None, _LEFT_OUT) and (whole or (said is not None and path[0] != "template")):
                _set(spec, path, value)
        if notes.get(TOGETHER, "false") not in ("false", False):
            said = notes.pop(TOGETHER)
            spec["together"], kept.wishes["together"] = said == "true" or said, True
        if whole and spec["template"].get("hostNetwork") and spec["template"].pop("network", None) == "none":
            notes["veil.dev/network"] = "none"  # it has no effect, and validation says so
        notes |= {self.note: kept.text(self._own)}
        notes = {name: note for name, note in notes.items() if note}
        return {**new, "metadata": {**metadata, "annotations": notes}, "spec": spec}

    def shown(self, workload: Obj, change: Callable[[Obj, Obj, Obj], None]) -> Obj:
        """Returns a valid Workload as this kind, without its status: the inverse of :meth:`workload_of`. ``change`` turns the
        rest of the spec into this kind's, in place. It is given the labels of the pods, and what was kept of the spec, to show
        another."""
        metadata, spec = dict(workload["metadata"]), dict(workload.get("spec") or {})
        notes = dict(metadata.get("annotations") or {})
        kept = IgnoredFields.read(notes.pop(self.note, ""), self._own)
        template, placement = dict(spec.pop("template", None) or {}), dict(spec.pop("placement", None) or {})
        held = {"placement": placement, "template": template, "confidential": spec.pop("confidential", False)}
        for name, (path, otherwise) in ANNOTATED.items():
            value = _pop(held, path)
            meaningless = path[0] == "template" and (not template or (template.get("hostNetwork") and path[1] not in gpus.FIELDS))
            if (value != otherwise or name in kept.defaults) and not meaningless:
                notes[name] = _LEFT_OUT if value is None else as_annotation(value)
        if spec.pop("together", False) or kept.wishes.get("together") is False:
            notes[TOGETHER] = "true"
        labels: Obj = {}
        if template:
            described = kept.metadata | (template.pop("metadata", None) or {})
            labels = described["labels"] = described.get("labels") or {LABEL_WORKLOAD: metadata["name"]}
            spec["template"] = {"metadata": described, "spec": pod_of(template, placement, self._pods(metadata, labels), kept)}
        change(spec, labels, kept.own)
        spec |= kept.own
        for name in (name for name in self._read if name in spec and isinstance(kept.unread.get(name), dict)):
            spec[name] = _joined(spec[name], _beside(kept.unread[name], _READ[name]))
        if notes:
            metadata["annotations"] = notes
        else:
            metadata.pop("annotations", None)
        rest = {name: value for name, value in workload.items() if name != "status"}
        return {**rest, "apiVersion": self.api_version, "kind": self.kind, "metadata": metadata, "spec": spec}

    def kept_of(self, workload: Obj) -> Obj:
        """Returns what was written of its spec and means nothing here."""
        return self.noted(workload).own

    def unheard(self, workload: Obj) -> Iterator[tuple[Path, str]]:
        """Yields what ``workload`` asks for in vain, as far as that depends on more than one field."""
        kept = self.noted(workload)
        template = (workload.get("spec") or {}).get("template") or {}
        if template and "selector" in kept.own and not self.pods_of(workload).are_found_by(kept.own["selector"]):
            yield (
                ("spec", "selector"),
                f"is ignored: a {self.kind} owns the pods of its template, and it does not match their labels",
            )
        for index, init in enumerate(template.get("initContainers") or ()):
            where, written = ("spec", "template", "spec", "initContainers", index), kept.containers.get(init["name"], {})
            whole = "is ignored: it gets what all containers request together, which is"
            if more := larger(written, template):
                yield (*where, "resources"), f"{SMALLER} {' and '.join(more)}"
            elif other := unlike(written, template):
                yield (*where, "resources"), f"{whole} another amount of {' and '.join(other)}"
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
            return _annotation(path) or ("spec", "template", "spec", *rest)
        case ("spec", "placement", ("nodeSelector" | "tolerations") as name, *rest):
            return ("spec", "template", "spec", name, *(rest if name == "nodeSelector" else ()))
        case ("spec", "together"):
            return ("metadata", "annotations", TOGETHER)
        case ("spec", "placement", "nodeAffinity", *rest):
            return ("spec", "template", "spec", "affinity", "nodeAffinity", REQUIRED, "nodeSelectorTerms", *rest)
        case ("spec", "placement" | "confidential", *_):
            return _annotation(path) or ("spec", "template", "spec", "affinity")
    return path


def _beside(value: object, read: Obj) -> Obj:
    """Returns the parts of ``value`` that ``read`` does not name."""
    given = value if isinstance(value, dict) else {}
    below = {name: rest for name, inner in read.items() if inner and (rest := _beside(given.get(name), inner))}
    return {name: one for name, one in given.items() if name not in read and one is not None} | below


def _joined(part: Obj, beside: Obj) -> Obj:
    """Returns ``part`` with what :func:`_beside` took out of it."""
    return beside | {name: _joined(one, beside[name]) if name in beside else one for name, one in part.items()}


def _annotation(path: Path) -> Path:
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
