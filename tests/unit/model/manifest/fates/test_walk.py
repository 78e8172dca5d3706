"""Every field of Kubernetes is honoured, named in a warning, or refused. The walk sets each, and sees what a node does."""

import copy
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path as FilePath
from typing import Any, NamedTuple

import pytest

from tests.unit.features.sides import is_for_command_line
from tests.unit.model.manifest.fates.samples import BESIDE, LEAST, OF_TYPE, ONE_OF, VALUES
from veil.api.validation import admissible
from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.model.manifest.claims import own_address, own_volumes
from veil.model.manifest.fates.fields import FATES, Treatment, always
from veil.model.manifest.fates.judging import WITHOUT_REASON
from veil.model.manifest.fates.messages import MessageField, fields_of, short
from veil.model.manifest.kubernetes.forms import FORMS, KubernetesForm
from veil.model.manifest.kubernetes.pod_rules import with_pod_rules
from veil.model.manifest.values.located import Path, path_text
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.claims.of_replicas import new_claim

NO_OBJECTS = ObjectStore(None, reserve_rv=lambda count: 1)

ROOT = FilePath(__file__).parents[5]


GUARDS = (
    *("ObjectMeta.finalizers", "NamespaceSpec.finalizers", "PodSpec.hostUsers", "ContainerPort.hostIP"),
    *("ServiceSpec.loadBalancerSourceRanges", "ServiceSpec.loadBalancerClass", "ServiceSpec.internalTrafficPolicy"),
    *("StatefulSetSpec.persistentVolumeClaimRetentionPolicy", "StatefulSetUpdateStrategy.type", "CronJobSpec.concurrencyPolicy"),
)
_GUARDING = re.compile(r"(Pod)?SecurityContext\.(?!windows|seLinuxChange)|NetworkPolicy|IPBlock|.*\.(\w*[rR]eadOnly|\w*[uU]ser)$")
"""These fields narrow access or guard data, like GUARDS: a warning is not enough, even if the client turns validation off."""

NOT_THE_AUTHORS = {
    *(f"ObjectMeta.{name}" for name in ("uid", "resourceVersion", "generation", "creationTimestamp", "managedFields")),
    *("ObjectMeta.deletionTimestamp", "ObjectMeta.deletionGracePeriodSeconds", "ObjectMeta.annotations"),
    *("ObjectMeta.name", "ObjectMeta.namespace", "ObjectMeta.generateName"),
}
"""Kubernetes sets these fields itself, or reads them only where Veil does. Annotations have their own tests."""

_NO_READERS = {"fates", "compose", "validation", "kubernetes", "cli", "console"}

_WITH_A_WAY_OUT = re.compile(
    r"not supported: .{15}|supported are|must be (\"|1:)|cannot be|remove it|write veil|needs restartP|: use an |use a Deployment"
)


class Outcome(NamedTuple):
    errors: list[tuple[str, str]]
    warnings: tuple[str, ...]
    stored: Obj


def outcome(form: KubernetesForm, obj: Obj, validation: Any = "Strict") -> Outcome:
    try:
        ours = with_pod_rules(form.read(obj), None, as_kubernetes=True, are_known=True)
        admitted, warnings = admissible(ours, None, validation, form=form)
    except ManifestInvalid as invalid:
        return Outcome([(error.path, error.message) for error in invalid.errors], (), {})
    stored = {"metadata": {"namespace": "default", **form.read(obj)["metadata"], "uid": ""}, "spec": admitted.spec}
    claims = [new_claim(stored, own_address(stored, volume, 0), NO_OBJECTS) for volume in own_volumes(stored)]
    return Outcome([], warnings, {"labels": admitted.parts.labels, "spec": admitted.spec, "claims": claims})


def least(form: KubernetesForm) -> Obj:
    spec = fields_of(form.message).get("spec")
    metadata = {"name": "web"} | ({} if form.kind == "Namespace" else {"namespace": "default", "labels": {"app": "web"}})
    body = {"spec": LEAST.get(short(spec.type), {})} if spec else {}
    return {"apiVersion": form.api_version, "kind": form.kind, "metadata": metadata, **body}


def at(obj: Any, path: Path) -> Any:
    for step in path:
        obj = obj[step]
    return obj


def with_field(obj: Obj, path: Path, message: str, field: MessageField, value: Any) -> Obj:
    """Returns a copy whose message at ``path`` has the field, and what the field needs beside it."""
    new = copy.deepcopy(obj)
    part, key = at(new, path), f"{short(message)}.{field.name}"
    if fields_of(field.type) and short(message) in ONE_OF:
        part.pop(ONE_OF[short(message)], None)
    part.update({**BESIDE.get(key, {}), field.name: copy.deepcopy(value)})
    return new


def filled(message: str) -> Obj:
    """Returns a message that asks for something, for a field that is judged as a whole."""
    first = next(iter(fields_of(message).values()), None)
    return LEAST.get(short(message)) or (
        {first.name: shaped(first, OF_TYPE.get(first.type) or filled(first.type))} if first else {}
    )


def shaped(field: MessageField, value: Any) -> Any:
    return [value] if field.form == "list" else {"c": value} if field.form == "map" else value


@cache
def names_in_code() -> frozenset[str]:
    """Returns the names that code mentions which neither checks nor translates. What none of it reads is only echoed."""
    files = [file for file in (ROOT / "veil").rglob("*.py") if not _NO_READERS & set(file.relative_to(ROOT).parts)]
    files = [file for file in files if not is_for_command_line(file.relative_to(ROOT))]
    return frozenset(name for file in files for name in re.findall(r"""["'](\w+)["']""", file.read_text()))


def changed_names(before: Any, after: Any, name: str = "") -> Iterator[str]:
    """Yields the innermost names of what differs, leaving out the notes that only keep what was written."""
    if isinstance(after, dict) and name not in ("labels", "nodeSelector", "tolerations", "selector", "data", "binaryData"):
        was = before if isinstance(before, dict) else {}
        for key in (was.keys() | after.keys()) - {"annotations"}:
            yield from changed_names(was.get(key), after.get(key), name if key == "c" else key)
    elif isinstance(after, list) and isinstance(before, list) and len(after) == len(before):
        for pair in zip(before, after, strict=True):
            yield from changed_names(*pair, name)
    elif before != after:
        yield name


class Walk:
    """Walks the fields of one kind. Given ``seen``, it enters each message once for all walks that share this set."""

    def __init__(self, form: KubernetesForm, seen: set[str] | None) -> None:
        self.form, self.seen = form, seen
        self.faults: dict[str, str] = {}
        self.fates: dict[str, set[str]] = {}

    def message(self, obj: Obj, path: Path, message: str) -> None:
        before = outcome(self.form, obj)
        for field in fields_of(message).values():
            if field.name != "status" or "metadata" not in fields_of(message):
                self.field(obj, before, path, message, field)

    def field(self, obj: Obj, before: Outcome, path: Path, message: str, field: MessageField) -> None:
        key, here = f"{short(message)}.{field.name}", (*path, field.name)
        if key in NOT_THE_AUTHORS and (path == ("metadata",) or "volumeClaimTemplates" in path):
            return
        if path == ("metadata",) and field.name in ("finalizers", "ownerReferences"):  # tests/unit/node/owners has these
            return
        is_whole = key in FATES and FATES[key].treatment is not Treatment.PARTLY
        if key in VALUES or is_whole or not fields_of(field.type):
            for value in VALUES.get(key) or [shaped(field, OF_TYPE.get(field.type) or filled(field.type))]:
                self.judge(key, here, value, before, with_field(obj, path, message, field, value))
            return
        if field.name not in at(obj, path):
            obj = with_field(obj, path, message, field, shaped(field, LEAST.get(short(field.type), {})))
            after = outcome(self.form, obj)
            if after.errors or (set(after.warnings) - set(before.warnings) and field.name not in ("nfs", "initContainers")):
                self.judge(key, here, None, before, obj)
                return
        context = f"{field.type} {key if short(field.type) in ('ObjectMeta', 'Container', 'Probe', 'LabelSelector') else ''}"
        if self.seen is not None:
            if context in self.seen:
                return
            self.seen.add(context)
        self.message(obj, (*here, 0) if field.form == "list" else here, field.type)

    def judge(self, key: str, path: Path, value: Any, before: Outcome, obj: Obj) -> None:
        after, where = outcome(self.form, obj), path_text(path)
        is_guard = key in GUARDS or bool(_GUARDING.match(key))
        is_silent = key in FATES and (FATES[key].usual is always or value == "Indexed")
        news = set(after.warnings) - set(before.warnings)
        if after.errors:
            fate, fault = "refused", self.fault_of_refusal(where, after.errors)
            if is_guard and not outcome(self.form, obj, "Ignore").errors:
                fault = "guards, and is dropped without validation"
        elif any(is_about(text.split()[0], where) and re.search("is ignored|is not measured", text) for text in news):
            fate, fault = "warned", "guards data, and is only warned of" if is_guard else ""
        elif is_silent or key in NOT_THE_AUTHORS:
            fate, fault = "so anyway", ""
        elif not (names := set(changed_names(before.stored, after.stored))):
            fate, fault = "silent", "is only shown again"
        else:
            fate, fault = "honoured", "" if names & names_in_code() else "is stored, and no code reads it"
        for one in (key, *(whole for whole in ("PodSpec.affinity", "Volume.csi") if whole.partition(".")[2] in path)):
            self.fates.setdefault(one, set()).add(fate)
        if fault:
            is_of_claim = "volumeClaimTemplates" in path and key.startswith("ObjectMeta")
            self.faults[f"volumeClaimTemplates {key}" if is_of_claim else key] = f"{fault} ({where}: {value})"

    def fault_of_refusal(self, where: str, errors: list[tuple[str, str]]) -> str:
        """A refusal names the field, and gives a reason with a way out, or the values that are supported."""
        for path, text in errors:
            is_named = is_about(path, where) or where.rpartition(".")[2] in text
            if not is_named or text == f"is not supported: {WITHOUT_REASON.why}" or not _WITH_A_WAY_OUT.search(text):
                return f"is refused poorly: {path}: {text}"
        return ""


def is_about(named: str, where: str) -> bool:
    """True if a message names the field, a part of it, or a part of the spec that has it."""
    named, where = (re.sub(r"(volumeClaimTemplates)(\[0\])?(\.spec)?", r"\1", text) for text in (named, where))
    return named.startswith(where) or (where.startswith(named) and named != "spec")


def walked(form: KubernetesForm, seen: set[str] | None) -> Walk:
    walk = Walk(form, seen)
    assert not outcome(form, least(form)).errors
    walk.message(least(form), (), form.message)
    return walk


@pytest.mark.long(in_ci=True)
def test_every_field_has_a_fate() -> None:
    seen: set[str] = set()
    walks = [walked(form, seen) for form in FORMS if form.message]
    faults = {key: fault for walk in walks for key, fault in walk.faults.items()}
    assert not faults, "give each a line in veil/model/manifest/fates/fields.py, or a valid value in samples.py"
    for key, fate in FATES.items():
        seen_as = {one for walk in walks for one in walk.fates.get(key, ())}
        wanted = {"warned", "so anyway", "honoured"} if fate.treatment is Treatment.IGNORED else {"refused", "so anyway"}
        assert seen_as & wanted, f"the table says {fate.treatment.name} of {key}, and the walk saw {seen_as}"


@pytest.mark.long
@pytest.mark.parametrize("form", [form for form in FORMS if form.message], ids=lambda form: f"{form.api_version} {form.kind}")
def test_every_field_has_a_fate_at_every_place(form: KubernetesForm) -> None:
    assert not walked(form, None).faults
