"""Finds annotations below ``veil.dev/`` that Veil does not know, or does not read where they stand. Pure.

Users ask with them for a sandbox, for no network or for backups, so an annotation without effect is an error. Veil's controllers
write some objects again, which must keep working whatever was stored: :mod:`veil.model.manifest.validation.lost_limits` compares
these with the stored ones.
"""

import re
from collections.abc import Iterator
from difflib import get_close_matches
from typing import Any, NamedTuple

from veil.base.types import ALIAS, Obj, metadata_of
from veil.model.manifest import backups
from veil.model.manifest.kubernetes import autoscaling, cronjobs, statefulsets
from veil.model.manifest.kubernetes.jobs import EVERY_NODE
from veil.model.manifest.kubernetes.pod_owners import ANNOTATED, CHOSEN_RULES, TOGETHER, as_annotation
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.runtime_class import class_of
from veil.model.manifest.values.container_resources import RESERVED_ONLY
from veil.model.manifest.values.located import Path
from veil.model.manifest.withheld import WITHHELD

PREFIX = "veil.dev/"

_USER_ANNOTATIONS = (*ANNOTATED, CHOSEN_RULES, TOGETHER, EVERY_NODE, *backups.ANNOTATIONS)

_STORED = f"{PREFIX}template-generation"
"""The API puts this annotation on each write of a Workload that exists, and removes it from a new one."""

WRITTEN_BY_VEIL = {
    *(_STORED, WITHHELD, RESERVED_ONLY, ALIAS, autoscaling.REST),
    *(f"{PREFIX}{kind}" for kind in ("deployment", "statefulset", "daemonset", "job", "pod")),
    *(f"{PREFIX}{name}" for name in ("restartedAt", "annotations-from-git", "supplied", "stopped", "runs-on", "shown-notes")),
    *(f"{PREFIX}{name}" for name in ("begun-anew", "ending-since", "runs-since", "pod-deleted", "to-end")),
}
"""Users read these annotations back and apply them again, so they are accepted anywhere."""

_STARTS_EMPTY_VALUE = re.compile(r"true|false|[-0-9a-f]{36}")

_WITH_PODS_BELOW = ("Workload", cronjobs.KIND, "Namespace", "GitSource")
"""On other kinds an annotation for pods is harmless: tools copy one set of annotations to all objects."""


class _Fault(NamedTuple):
    path: Path
    message: str
    is_harmless: bool = False


def broken(obj: Obj, *, in_file: bool) -> Iterator[tuple[Path, str]]:
    """Yields the names for which an object that its schema allows is refused."""
    if in_file or not _is_written_again(obj):
        yield from ((fault.path, fault.message) for fault in _faults(obj) if not fault.is_harmless)


def remarks(obj: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the names of a valid object that have no effect."""
    return ((fault.path, fault.message) for fault in _faults(obj))


def _is_written_again(obj: Obj) -> bool:
    """True if the write may be an autoscaler's, a CronJob's run, or the record of a GitSource."""
    metadata = metadata_of(obj)
    is_known = _STORED in _part(metadata, "annotations") or cronjobs.LABEL_CRONJOB in _part(metadata, "labels")
    return obj["kind"] == "GitSource" or (obj["kind"] == "Workload" and is_known)


def _faults(obj: Obj) -> Iterator[_Fault]:
    for path, metadata, effective_names in _places(obj):
        for field in ("annotations", "labels"):
            for name, value in _part(metadata, field).items():
                if not name.lower().startswith(PREFIX) or name in WRITTEN_BY_VEIL:
                    continue
                where = (*path, field, name)
                if name == f"{PREFIX}starts-empty":
                    if field != "labels":
                        yield _Fault(where, "has no effect as an annotation: write it as a label")
                    elif not _STARTS_EMPTY_VALUE.fullmatch(str(value)):
                        yield _Fault(where, 'has no effect with this value: write "true"', is_harmless=True)
                elif field == "labels":
                    if closest := _closest_annotation(name, alike=0.85):
                        yield _Fault(where, f"has no effect as a label: write {closest} as an annotation")
                elif name not in _USER_ANNOTATIONS:
                    yield _Fault(where, f"is not an annotation of Veil{_suggestion(name)}")
                elif name not in effective_names and not _is_also_set_properly(obj, name, value):
                    is_harmless = name not in backups.ANNOTATIONS and obj["kind"] not in _WITH_PODS_BELOW
                    yield _Fault(where, f"has no effect here: {_remedy(obj, name)}", is_harmless)


def _places(obj: Obj) -> Iterator[tuple[Path, Obj, tuple[str, ...]]]:
    """Yields each metadata of an object, and the names that are allowed there.

    Kubernetes' forms have turned the annotations for pods into fields by now. :mod:`veil.model.manifest.kubernetes.wishes` warns
    of a misplaced ``together``.
    """
    workload = _workload(obj)
    yield (
        ("metadata",),
        obj["metadata"],
        backups.ANNOTATIONS if obj["kind"] == CLAIM else (TOGETHER, CHOSEN_RULES) if workload else (),
    )
    above: Path = ("spec", "workload") if obj["kind"] == cronjobs.KIND else ()
    if above:
        yield (*above, "metadata"), _part(workload, "metadata"), (TOGETHER,)
    yield (*above, "spec", "template", "metadata"), _part(workload, "spec", "template", "metadata"), (TOGETHER,)
    for index, claim in enumerate(_claim_templates(obj)):
        yield ("spec", statefulsets.TEMPLATES, index, "metadata"), _part(claim, "metadata"), backups.ANNOTATIONS


def _is_also_set_properly(obj: Obj, name: str, value: object) -> bool:
    """True if the object also has the same setting in a place where it has an effect."""
    if name == CHOSEN_RULES:
        return bool(_workload(obj)) and _part(obj, "metadata", "annotations").get(name) == value
    if name == EVERY_NODE:
        return value == as_annotation(bool(_part(_workload(obj), "spec").get("everyNode")))
    if name not in ANNOTATED:
        return any(_part(claim, "metadata", "annotations").get(name) == value for claim in _claim_templates(obj))
    spec = _part(_workload(obj), "spec")
    (*above, field) = ANNOTATED[name][0]
    if field == "network" and _part(spec, "template").get("hostNetwork"):
        return value != "none"
    actual = class_of(_part(spec, "template")) if field == "runtimeClass" else _part(spec, *above).get(field)
    return actual is not None and value == as_annotation(actual)


def _remedy(obj: Obj, name: str) -> str:
    if name == CHOSEN_RULES:
        return "it belongs in the metadata of the Deployment, StatefulSet, DaemonSet, Job, CronJob or Pod itself"
    if name == EVERY_NODE:
        return "it belongs in the metadata of a Job or a jobTemplate; otherwise write a DaemonSet, or a Workload with everyNode"
    if name in backups.ANNOTATIONS:
        return f"it belongs on a {CLAIM}, or on an entry of a StatefulSet's {statefulsets.TEMPLATES}"
    if name == f"{PREFIX}network" and _part(_workload(obj), "spec", "template").get("hostNetwork"):
        return "hostNetwork is set: remove one of them"
    field = ".".join(("spec", *(ANNOTATED[name][0] if name in ANNOTATED else ("together",))))
    owner = (
        "the CronJob's jobTemplate"
        if obj["kind"] == cronjobs.KIND
        else "the Deployment, StatefulSet, DaemonSet, Job or Pod itself"
    )
    return f"it belongs in the metadata of {owner}; in Veil's own form, set the Workload's field {field}"


def _suggestion(name: str) -> str:
    closest = _closest_annotation(name, alike=0.6)
    return (
        f", did you mean {closest}?"
        if closest
        else f": use another prefix for your own. There are {', '.join(_USER_ANNOTATIONS)}"
    )


def _closest_annotation(name: str, *, alike: float) -> str:
    """Returns the annotation for users that is nearest to ``name``, and at least ``alike`` (0 to 1); empty for none."""
    known = [annotation.removeprefix(PREFIX) for annotation in _USER_ANNOTATIONS]
    matches = get_close_matches(name.lower().removeprefix(PREFIX), known, 1, alike)
    return PREFIX + matches[0] if matches else ""


def _workload(obj: Obj) -> Obj:
    """Returns the object if it is a Workload, and that of each run for a CronJob; empty for other kinds."""
    return obj if obj["kind"] == "Workload" else _part(obj, "spec", "workload") if obj["kind"] == cronjobs.KIND else {}


def _claim_templates(obj: Obj) -> list[Any]:
    claims = statefulsets.OWNER.kept_of(obj).get(statefulsets.TEMPLATES) if obj["kind"] == "Workload" else None
    return claims if isinstance(claims, list) else []


def _part(value: object, *path: str) -> Obj:
    """Returns the mapping at ``path``, or an empty one: no schema has checked the claim templates."""
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}
