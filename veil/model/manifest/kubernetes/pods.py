"""Translates between the pod template of a Kubernetes kind, and the template and placement of a Workload.

Fields that have no effect in Veil are set aside in an annotation (:class:`IgnoredFields`, passed around as ``kept``). So the API
can show the object again as the user wrote it.
"""

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from veil.base.types import LABEL_WORKLOAD, Obj
from veil.model.manifest.fates.fields import ignored_in
from veil.model.manifest.kubernetes import stand_ins
from veil.model.manifest.kubernetes.dataset_volumes import CSI_SCHEMA, from_csi, named_plainly, shown_volume
from veil.model.manifest.kubernetes.once import once_field
from veil.model.manifest.kubernetes.pod_placement import PLACING, apart_of, placement_of, to_pod_fields
from veil.model.manifest.kubernetes.spreading import CONSTRAINTS, KEYS, OwnPods
from veil.model.manifest.schemas import Schema
from veil.model.manifest.sidecars import is_sidecar

IGNORED: Mapping[str, Mapping[str, str]] = {"pod": ignored_in("PodSpec"), "container": ignored_in("Container")}
"""These fields of pods and of their containers change nothing here; each maps to what its author should know."""

_NEUTRAL_VALUES: Mapping[str, tuple[Any, ...]] = {
    "hostPID": (False,),
    "hostIPC": (False,),
    "hostUsers": (True,),
    "dnsPolicy": ("ClusterFirst", "ClusterFirstWithHostNet", "Default"),
    "schedulerName": ("default-scheduler",),
    "shareProcessNamespace": (False,),
    "schedulingGates": ([],),
    "resourceClaims": ([],),
    "ephemeralContainers": ([],),
}
"""With these values the fields of a pod change nothing. Tools often write them out."""

_HOST_USERS = "hostUsers"
"""A stored object may have this field with a value that a new one may not have."""

_CONTEXT = "securityContext"
_READ_ONLY = "readOnlyRootFilesystem"

NUMBER = "Number"
OWN_NAME = "Name"
"""These are the values of a template's ``identity``.

With NUMBER its programs know themselves by their replica's number. With OWN_NAME its only replica has the workload's name, as a
Pod without an owner does.
"""

PROBES = ("startupProbe", "readinessProbe", "livenessProbe")

POD_RULES = "podRules"
"""A template with this field runs by Kubernetes' rules (:mod:`veil.model.manifest.kubernetes.pod_rules`). No pod shows it."""

NAMING = ("hostname", "subdomain", "setHostnameAsFQDN")
"""The translation only keeps these fields. The node that writes the object puts them into POD_RULES."""


def expands_as_kubelet(template: Mapping[str, Any]) -> bool:
    """True if ``$$`` in the template stands for one ``$``. For a Pod with ``once``, the virtual node has replaced it already."""
    return POD_RULES in template and not template.get("once")


def is_bare(spec: Obj) -> bool:
    """True if a Workload is shown as a Pod without an owner."""
    return (spec.get("template") or {}).get("identity") == OWN_NAME


class IgnoredFields:
    """Keeps the fields that have no effect in Veil, by where they stood.

    ``own`` has those of the object's own spec, ``metadata`` and ``pod`` those of its pod template, and ``containers`` those of
    each container by name.
    """

    def __init__(self) -> None:
        self.own: Obj = {}
        self.metadata: Obj = {}
        self.pod: Obj = {}
        self.containers: dict[str, Obj] = {}
        self.wishes: dict[str, bool] = {}
        """Notes whether the spec has ``apart`` and ``together`` from a wish (:mod:`veil.model.manifest.kubernetes.wishes`).

        True means that it has, and false that the cluster has set the wish aside.
        """
        self.datasets: dict[str, bool] = {}
        """Has the names of the volumes that were written with ``dataset``; the other datasets are shown as ``csi``."""
        self.unread: Obj = {}
        """Has the fields that stood between those that the translation reads, nested as they were in the spec."""
        self.defaults: dict[str, str] = {}
        """Has the annotations that were written with their default value."""

    def text(self, own: str) -> str:
        """Returns the annotation's JSON, with the object's own fields under the key ``own``; empty if nothing is kept."""
        parts = {own: self.own, "metadata": self.metadata, "pod": self.pod, "containers": self.containers, "wishes": self.wishes}
        parts |= {"datasets": self.datasets, "unread": self.unread, "defaults": self.defaults}
        parts = {name: part for name, part in parts.items() if part}
        return msgspec.json.encode(parts, order="sorted").decode() if parts else ""

    @classmethod
    def read(cls, text: str, own: str) -> IgnoredFields:
        """Reads the annotation. Users can write annotations, so a malformed one counts as absent."""
        kept = cls()
        try:
            parts = msgspec.json.decode(text or "{}", type=dict[str, dict[str, Any]])
        except msgspec.DecodeError, TypeError:
            return kept
        kept.own = parts.get(own, {})
        kept.metadata = parts.get("metadata", {})
        kept.pod = parts.get("pod", {})
        kept.containers = {name: part for name, part in parts.get("containers", {}).items() if isinstance(part, dict)}
        kept.wishes, kept.datasets, kept.unread = (parts.get(name, {}) for name in ("wishes", "datasets", "unread"))
        kept.defaults = parts.get("defaults", {})
        return kept


def is_neutral(name: str, value: Any) -> bool:
    """True if a pod's field has a value that changes nothing."""
    return value in _NEUTRAL_VALUES.get(name, ())


def pop_fields(part: Obj, names: tuple[str, ...]) -> Obj:
    """Removes the fields with these ``names`` from ``part``, and returns them."""
    return {name: part.pop(name) for name in names if name in part}


def template_of(template: Obj, kept: IgnoredFields, own: OwnPods) -> tuple[Obj, Obj]:
    """Returns a Workload's placement and template, from a Kubernetes pod template. Ignored fields go into ``kept``.

    The labels of ``own`` are replaced by the pod template's.
    """
    written_metadata = template.get("metadata") or {}
    metadata: Obj = dict(written_metadata) if isinstance(written_metadata, dict) else {}
    metadata.pop("creationTimestamp", None)
    kept.metadata = pop_fields(metadata, ("name", "namespace"))
    if isinstance(metadata.get("labels"), dict):
        metadata["labels"] = {name: value for name, value in metadata["labels"].items() if name != LABEL_WORKLOAD}
    metadata = {key: value for key, value in metadata.items() if value}
    new: Obj = {}
    if not isinstance(written_metadata, dict):
        new["metadata"] = written_metadata  # malformed, and left for validation to report
    elif metadata:
        new["metadata"] = metadata
    if not isinstance(template.get("spec"), dict):
        return {}, new
    pod = dict(template["spec"])
    is_once = bool(pod.get("once"))

    def without_once_fields(names: Iterable[str]) -> tuple[str, ...]:
        """Leaves out the fields that a Pod with ``once`` keeps in its template."""
        return tuple(name for name in names if not (is_once and once_field((name,))))

    ignored = {part: without_once_fields(names) for part, names in IGNORED.items()}
    neutral = [name for name, value in pod.items() if is_neutral(name, value)]
    kept.pod = pop_fields(pod, (*ignored["pod"], _HOST_USERS, *neutral))
    kept.pod |= pop_fields(pod, without_once_fields(NAMING))
    own = own._replace(labels=metadata.get("labels") or {})
    placement, kept_placement = placement_of(pod, own)
    kept.pod |= kept_placement
    if placement.get("apart", []) != apart_of(kept_placement, own, wishes=False):
        kept.wishes["apart"] = True
    for kind in ("containers", "initContainers"):
        if isinstance(pod.get(kind), list):
            is_init = kind == "initContainers"
            pod[kind] = [
                _container(item, kept, ignored["container"], is_init=is_init) if isinstance(item, dict) else item
                for item in pod[kind]
            ]
    if isinstance(pod.get("imagePullSecrets"), list):  # a kubelet skips an entry without a name
        pod["imagePullSecrets"] = [entry for entry in pod["imagePullSecrets"] if entry != {}]
    if isinstance(pod.get("volumes"), list):
        kept.datasets = dict.fromkeys(named_plainly(pod["volumes"]), True)
        pod["volumes"] = [from_csi(volume) for volume in pod["volumes"]]
    return placement, new | pod


def _container(container: Obj, kept: IgnoredFields, ignored: tuple[str, ...], *, is_init: bool) -> Obj:
    """Returns a container in Veil's form, and puts its ignored fields into ``kept``."""
    new = dict(container)
    ignored_here = pop_fields(new, ignored)
    if is_init and not is_sidecar(container):
        ignored_here |= pop_fields(new, ("resources", "ports"))
    if isinstance(context := new.get(_CONTEXT), dict):
        del new[_CONTEXT]
        new |= (ours := _our_context(context))
        if _shown_context(ours) != {_CONTEXT: context}:
            ignored_here[_CONTEXT] = context
    if isinstance(new.get("env"), list):
        new["env"], replaced_variables = stand_ins.replaced(new["env"], kept.pod)
        ignored_here |= {stand_ins.KEPT: replaced_variables} if replaced_variables else {}
    if ignored_here and isinstance(container.get("name"), str):
        kept.containers[container["name"]] = ignored_here
    return new


def _our_context(context: Obj) -> Obj:
    """Returns the fields of our container that a securityContext stands for."""
    rest = {name: value for name, value in context.items() if name != _READ_ONLY}
    if isinstance(capabilities := rest.get("capabilities"), dict):
        rest["capabilities"] = {kind: _in_capitals(names) for kind, names in capabilities.items()}
    return ({_READ_ONLY: True} if context.get(_READ_ONLY) else {}) | ({_CONTEXT: rest} if rest else {})


def _shown_context(ours: Obj) -> Obj:
    """Returns the field securityContext for these fields of our container: the inverse of :func:`_our_context`."""
    context = ours.get(_CONTEXT, {}) | ({_READ_ONLY: True} if ours.get(_READ_ONLY) else {})
    return {_CONTEXT: context} if context else {}


def _in_capitals(names: Any) -> Any:
    """Returns capabilities in capitals, as Kubernetes' runtimes accept small letters too. Other values are left to the schema."""
    return [name.upper() if isinstance(name, str) else name for name in names] if isinstance(names, list) else names


def pod_of(template: Obj, placement: Obj, own: OwnPods, kept: IgnoredFields) -> Obj:
    """Returns the pod of a valid Workload."""
    pod = {**template, **{name: value for name, value in kept.pod.items() if name not in PLACING}}
    pod.pop(POD_RULES, None)
    for kind in ("containers", "initContainers"):
        if kind in pod:
            pod[kind] = [
                _shown_container(container, kept.containers.get(container["name"], {}), kept.pod) for container in pod[kind]
            ]
    if "volumes" in pod:
        pod["volumes"] = [shown_volume(volume, kept.datasets) for volume in pod["volumes"]]
    return pod | to_pod_fields(placement, own, kept.pod, wishes=bool(kept.wishes.get("apart")))


def _shown_container(container: Obj, kept: Obj, kept_pod: Obj) -> Obj:
    """Returns a container in Kubernetes' form. Its securityContext is shown as written, if that still means what is stored."""
    new = dict(container)
    kept = dict(kept)
    context = _shown_context(pop_fields(new, (_CONTEXT, _READ_ONLY)))
    written = kept.pop(_CONTEXT, None)
    if isinstance(written, dict) and _shown_context(_our_context(written)) == context:
        context = {_CONTEXT: written}
    if (replaced_variables := kept.pop(stand_ins.KEPT, None)) and "env" in new:
        new["env"] = stand_ins.restored(new["env"], replaced_variables, kept_pod)
    return kept | new | context


def described(description: str, properties: Schema) -> Schema:
    """Returns the schema of an object."""
    return {"type": "object", "description": description, **({"properties": properties} if properties else {})}


def ignored_schemas(ignored: Mapping[str, str]) -> Schema:
    """Returns the schemas of fields that change nothing."""
    return {name: {"description": f"Has no effect{why and ': '}{why}."} for name, why in ignored.items()}


def template_schema(workload: Schema) -> Schema:
    """Returns the fields of pods, made of the Workload's."""
    fields = workload["properties"]["spec"]["properties"]
    template = dict(fields["template"]["properties"])
    placement = fields["placement"]["properties"]
    metadata = template.pop("metadata")
    rules = template.pop(POD_RULES)["properties"]
    template |= {name: rules[name] for name in NAMING}
    for name in ("network", "fencing", "runtimeClass", "backoffLimit", "taskPool", "gpuModel", "gpuMemory"):
        del template[name]
    for kind in ("containers", "initContainers"):
        items = template[kind]["items"]
        known = ignored_schemas(IGNORED["container"]) | items["properties"]
        context = known["securityContext"]
        known["securityContext"] = {**context, "properties": {**context["properties"], _READ_ONLY: known.pop(_READ_ONLY)}}
        template[kind] = {**template[kind], "items": {**items, "properties": known}}
    volume = template["volumes"]["items"]
    template["volumes"] = {**template["volumes"], "items": {**volume, "properties": {**volume["properties"], "csi": CSI_SCHEMA}}}
    pod = ignored_schemas(IGNORED["pod"]) | {_HOST_USERS: {"type": "boolean", "description": "Must be true, if given."}}
    pod |= template | {"nodeSelector": placement["nodeSelector"]}
    pod["tolerations"] = {"type": "array", "description": placement["tolerations"]["description"], "items": {"type": "object"}}
    among = f"among the pods of this workload, by {', '.join(KEYS.values())}"
    pod["affinity"] = described(f"A required nodeAffinity, and a required or preferred podAntiAffinity {among}.", {})
    pod[CONSTRAINTS] = {"type": "array", "description": f"How evenly to spread, {among}.", "items": {"type": "object"}}
    spec = described("Its containers and volumes.", pod)
    return described("What each pod runs.", {"metadata": metadata, "spec": spec})
