"""A TaskPool is a form of a Workload whose replicas are slots: they reserve room, and run nothing of their own. Pure.

Its bounds are labels of the Workload, so that a change of them replaces no slot.
"""

from collections.abc import Iterator
from typing import NamedTuple

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.selectors import by_labels
from veil.model.manifest import schemas
from veil.model.manifest.values.located import Path

KIND = "TaskPool"

POOL = "taskPool"
"""A slot's template has this field. The status of a task, and of its Instances, has it too, with the name of their pool."""

SLOTS_MAX = 100
IDLE_MAX_S = 86400

_SPEC = """Which tasks the pool runs, and in what room.

You can change only a task's metadata, and a Job's suspend, parallelism and ttlSecondsAfterFinished. Each slot's node resolves
image tags: name a digest so that all tasks run one build.

A task owns no object, and an owner that you add later does not delete it. A workload that another node creates under a task's
name replaces the task.

NetworkPolicies select a task by its own labels. If the namespace has any, a task has no connections for its first seconds.

A matching Pod or Job is placed as usual, with a warning, if it is larger than a slot, or asks for a volume, a runtime class
or a rule about nodes that the pool lacks. So is one that asks for a host port, shares the machine's network or processes,
keeps its pods together or apart, has an owner in the namespace, or is sent to another home node than the first. A node that
is no home node cannot read the pool, and places it without a warning. A member that is a Kubernetes cluster holds no slots.

If a slot's node is silent for a lease, and for 30 seconds, tasks that may have begun fail with NodeLost; the others get
another slot. If it is drained or outside its hours, or you delete the pool, running tasks fail with SlotLost; the others
wait. If it refuses an image's signers, the task fails with ImageRefusedByNode. On a cordoned node tasks go on and none
starts; the empty slot moves, unless a claim holds it.

If the home node is lost with its disk, remove it from homePeers: the next node then accepts new tasks."""

_NO_IMAGE = "veil.dev/slot"
_OF_TEMPLATE = ("volumes", "runtimeClassName", "gpuModel", "gpuMemory")


class _Bound(NamedTuple):
    label: str
    default: int
    most: int
    description: str


_BOUNDS = {
    "minSlots": _Bound("veil.dev/min-slots", 0, SLOTS_MAX, "How many slots stay without any task. Public."),
    "maxSlots": _Bound("veil.dev/max-slots", 1, SLOTS_MAX, "To how many slots the pool grows while tasks wait. Public."),
    "idleSeconds": _Bound("veil.dev/idle-seconds", 300, IDLE_MAX_S, "How long a slot stays after its last task. Public."),
}
_FIELDS = {bound.label: field for field, bound in _BOUNDS.items()}


class PoolBounds(NamedTuple):
    """Holds how many slots a pool may have, and how long an empty one stays."""

    least: int
    most: int
    idle_s: int


BOUND_LABELS = tuple(bound.label for bound in _BOUNDS.values())


def is_pool(obj: Obj) -> bool:
    """True for the Workload of a TaskPool, and for the Instances that are its slots."""
    return _BOUNDS["maxSlots"].label in (obj.get("metadata", {}).get("labels") or ())


def is_task(obj: Obj) -> bool:
    """True for a Workload or an Instance that runs in a pool. It is in one node's journal, and not on the chain."""
    return POOL in (obj.get("status") or ())


def bounds_of(pool: Obj) -> PoolBounds:
    """Returns a stored pool's bounds, with the default for a label that is out of range."""
    figures = ((_figure(pool, bound), bound) for bound in _BOUNDS.values())
    return PoolBounds(*(bound.default if figure is None else figure for figure, bound in figures))


def _figure(pool: Obj, bound: _Bound) -> int | None:
    text = pool["metadata"]["labels"].get(bound.label, "")
    return int(text) if text.isdecimal() and int(text) <= bound.most else None


def workload_of(pool: Obj) -> Obj:
    """Returns the Workload that a TaskPool stands for. What is malformed is left to the Workload's schema."""
    new = {name: part for name, part in pool.items() if name != "status"} | {"kind": "Workload"}
    metadata = pool.get("metadata")
    spec = pool.get("spec") or {}
    if not (isinstance(metadata, dict) and isinstance(spec, dict) and isinstance(labels := metadata.get("labels") or {}, dict)):
        return new
    rest = {name: value for name, value in spec.items() if value is not None}
    labels = labels | {bound.label: str(rest.pop(field, bound.default)) for field, bound in _BOUNDS.items()}
    slot_container = {"name": "slot", "image": rest.pop("image", _NO_IMAGE), "resources": {"requests": rest.pop("slot", {})}}
    template = {name: rest.pop(name) for name in _OF_TEMPLATE if name in rest} | {
        "network": "none",
        "containers": [slot_container],
    }
    workload_spec = {"confidential": True, "ordered": True, "parallel": True, "placement": rest.pop("placement", {})}
    template[POOL] = {"selector": ""} | rest
    return new | {"metadata": metadata | {"labels": labels}, "spec": workload_spec | {"template": template}}


def pool_of(workload: Obj) -> Obj:
    """Returns a valid Workload as a TaskPool: the inverse of :func:`workload_of`."""
    spec: Obj = dict(zip(_BOUNDS, bounds_of(workload), strict=True))
    spec["placement"] = workload["spec"].get("placement", {})
    if template := workload["spec"].get("template"):
        slot_container = template["containers"][0]
        spec |= template.get(POOL, {}) | {name: template[name] for name in _OF_TEMPLATE if name in template}
        spec |= {"slot": _size(slot_container)} | (
            {"image": slot_container["image"]} if slot_container["image"] != _NO_IMAGE else {}
        )
    labels = {name: value for name, value in workload["metadata"]["labels"].items() if name not in _FIELDS}
    metadata = {name: value for name, value in (workload["metadata"] | {"labels": labels}).items() if value != {}}
    workload_status = workload.get("status") or {}
    status = {name: workload_status[name] for name in ("observedGeneration", "conditions") if name in workload_status}
    status |= {"readySlots": workload_status["readyReplicas"]} if "readyReplicas" in workload_status else {}
    status["slots"] = workload["spec"].get("replicas", 1)
    return workload | {"kind": KIND, "metadata": metadata, "spec": spec, "status": status}


def _size(slot_container: Obj) -> Obj:
    return dict(slot_container.get("resources", {}).get("requests", {}))


def broken(workload: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the rules of pools that a Workload breaks although its schema allows it."""
    template = workload["spec"]["template"]
    if not is_pool(workload) and POOL not in template:
        return
    if not (is_pool(workload) and POOL in template and workload["spec"].get("ordered")):
        yield ("spec", "template", POOL), f"and the label {_BOUNDS['maxSlots'].label} belong to a {KIND}: write that kind"
        return
    for bound in (candidate for candidate in _BOUNDS.values() if _figure(workload, candidate) is None):
        yield ("metadata", "labels", bound.label), f"must be a whole number from 0 to {bound.most}"
    if (bounds := bounds_of(workload)).least > bounds.most:
        yield ("metadata", "labels", _BOUNDS["minSlots"].label), f"is more than maxSlots, which is {bounds.most}"
    if not _size(template["containers"][0]).keys() >= {"cpu", "memory"}:
        yield ("spec", "template", "containers", 0, "resources", "requests"), "needs cpu and memory: the size of one slot"
    for index, volume in enumerate(template.get("volumes", ())):
        if volume.keys().isdisjoint(("persistentVolumeClaim", "hostPath", "nfs", "dataset")):
            yield ("spec", "template", "volumes", index), "must be a persistentVolumeClaim, hostPath, nfs or dataset: remove it"
    try:
        by_labels(template[POOL]["selector"])
    except InvalidInput as error:
        yield ("spec", "template", POOL, "selector"), error.message
    if {"<", ">"} & set(template[POOL]["selector"]):
        yield ("spec", "template", POOL, "selector"), "nodes before 0.9.0 compare no numbers: list them, as in size in (1,2)"


def written_at(path: Path) -> Path:
    """Returns where a TaskPool has what a Workload has at ``path``."""
    match path:
        case ("metadata", "labels", str(label)) if label in _FIELDS:
            return ("spec", _FIELDS[label])
        case ("spec", "template", "containers", 0, "resources", "requests", *rest):
            return ("spec", "slot", *rest)
        case ("spec", "template", "containers", 0, *rest) | ("spec", "template", "taskPool", *rest) | ("spec", "template", *rest):
            return ("spec", *rest)
    return path


def schema() -> schemas.Schema:
    """Returns the schema of a TaskPool, made of the Workload's, for clients that ask which fields there are."""
    whole = schemas.schema("Workload")
    spec = whole["properties"]["spec"]["properties"]
    template = spec["template"]["properties"]
    requests = template["containers"]["items"]["properties"]["resources"]["properties"]["requests"]
    fields = {
        **template[POOL]["properties"],
        **{
            name: {"type": "integer", "default": bound.default, "description": bound.description}
            for name, bound in _BOUNDS.items()
        },
        "slot": requests | {"description": "What one slot reserves. Tasks share it by their own requests."},
        "volumes": template["volumes"] | {"description": "The claims, datasets and directories of nodes that tasks may mount."},
        "image": {"type": "string", "description": "With a dataset: an image that its site has approved. No slot runs it."},
        **{name: template[name] for name in ("runtimeClassName", "gpuModel", "gpuMemory")},
        "placement": {**spec["placement"], "description": "Where slots go. Public."},
    }
    properties = whole["properties"] | {
        "kind": {"type": "string", "description": KIND},
        "spec": {"type": "object", "description": _SPEC, "properties": fields},
        "status": {"type": "object", "description": "How many slots it has, and how many of them are ready."},
    }
    return whole | {"description": "Reserved room in which Pods and Jobs run without a placement.", "properties": properties}
