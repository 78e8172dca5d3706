"""A write to a chain-held object must pass these checks before anything of it leaves this node.

The kinds' schemas decide (:mod:`veil.model.manifest.validation.validate`). Unknown fields are errors, unless the client asked to
have them ignored, or dropped with a warning. A field of Kubernetes is never unknown: :mod:`veil.model.manifest.fates.fields` says
how each is treated.
"""

from collections.abc import Callable
from typing import Any

from veil.api.ports import ObjectWriter
from veil.api.targets import Validation
from veil.base.types import Obj
from veil.errors import FieldError, Forbidden, ManifestInvalid
from veil.model.manifest.fates.fields import Treatment
from veil.model.manifest.fates.judging import beside_spec
from veil.model.manifest.kubernetes.bare_pods import with_stored_metadata
from veil.model.manifest.kubernetes.forms import KubernetesForm, fate_of, ignored_fields
from veil.model.manifest.kubernetes.init_resources import in_annotation
from veil.model.manifest.kubernetes.once import is_once, once_field
from veil.model.manifest.kubernetes.pod_placement import reads_back_as
from veil.model.manifest.kubernetes.pods import POD_RULES
from veil.model.manifest.kubernetes.same_resources import with_stored_resources
from veil.model.manifest.kubernetes.task_pools import is_pool
from veil.model.manifest.kubernetes.wishes import remarks_on_groups, without_wishes
from veil.model.manifest.network import ingresses
from veil.model.manifest.placement import rules_in
from veil.model.manifest.records import record_of
from veil.model.manifest.schemas import Schema, has_field, schema
from veil.model.manifest.validation.crowding import crowdings, unspread
from veil.model.manifest.validation.lost_limits import is_run, lost_limits, misplaced_limits
from veil.model.manifest.validation.rules import remarks
from veil.model.manifest.validation.validate import validate
from veil.model.manifest.values.container_resources import is_reserved_only
from veil.model.manifest.values.located import Located, Path, as_is, path_text
from veil.model.manifest.withheld import withheld_from
from veil.secrecy.objects.canonical import Admitted

_STAND_INS: dict[str, Obj] = {"Ingress": {"defaultBackend": {"service": {"name": "any", "port": {"number": 80}}}}}
"""These valid specs replace those that this node cannot read, for kinds whose annotations have rules of their own."""

_RESERVED_ONLY = (
    "requests and limits reserve what is reserved already, so the replicas keep running: a node before 0.8.0 stored only that "
    "figure, and Veil stores what you wrote when you apply it with the next change of the template"
)


def admissible(
    new: Obj, live: Obj | None, validation: Validation, *, form: KubernetesForm | None = None
) -> tuple[Admitted, tuple[str, ...]]:
    """Returns what the chain is to hold of ``new``, and warnings for the client, who wrote it in ``form``.

    A field without effect that ``live`` has already gets no further warning. Raises ManifestInvalid, Forbidden.
    """
    written_at = form.written_at if form else as_is
    _require_readable(new, live)
    new = _with_counted_replicas(new, live)
    warnings: tuple[str, ...] = ()
    clean = _manifest_of(new)
    if validation != "Strict":
        clean, warnings = _without_unknown(_located(clean, form), validation)
    checked = validate(_located(clean, form), kinds=(new["kind"],))
    record = record_of(new)
    path_remarks = [*remarks(checked), *remarks_on_groups(checked)]
    warnings += tuple(f"{path_text(written_at(path))} {remark}" for path, remark in path_remarks)
    warnings += _check_unhonoured({**new, **checked, "metadata": new["metadata"] | checked["metadata"]}, live, written_at)
    checked = _placed_as_before(checked, live) if form else checked
    return Admitted.of({**checked, "status": record} if record else checked), warnings


def check_metadata(new: Obj, live: Obj, *, form: KubernetesForm | None) -> tuple[str, ...]:
    """Judges a write that changes only metadata as a new object is judged, and returns warnings for the client.

    Raises ManifestInvalid with the errors that ``live`` does not have already: those must not keep anybody from mending it.
    """
    if _written_metadata(new) == _written_metadata(live) and not any(beside_spec(new)):
        return ()
    errors, warnings = _judged(new, form)
    known_errors, known_warnings = _judged(live, form)
    if errors := [error for error in errors if error not in known_errors]:
        raise ManifestInvalid(errors)
    new_warnings = tuple(text for text in warnings if text not in known_warnings)
    return new_warnings + _check_unhonoured(new, live, form.written_at if form else as_is)


def _written_metadata(obj: Obj) -> Obj:
    return {name: value for name, value in obj["metadata"].items() if value and name != "managedFields"}


def with_annotated_fields(new: Obj, live: Obj | None) -> Obj:
    """Returns an Ingress in our form with the fields that its changed annotations stand for; other objects as they are.

    `kubectl annotate ingress` and `veil annotate` patch our form, in which an issuer is a field. A field that the same write
    changes takes precedence over the annotation.
    """
    if new["kind"] != ingresses.KIND or not isinstance(new.get("spec"), dict):
        return new
    live = live or {"metadata": {}}
    stored_spec = live.get("spec") or {}
    annotated_before = _annotated_fields(live)
    annotated_now = _annotated_fields(new)
    spec = dict(new["spec"])
    for name, value in annotated_before.items():
        if name not in annotated_now and spec.get(name) == value:  # its annotation was removed
            spec.pop(name, None)
    for name, value in annotated_now.items():
        is_field_written = name in spec and spec[name] != stored_spec.get(name)
        if value != annotated_before.get(name) and not is_field_written:
            spec[name] = value
    return {**new, "spec": spec}


def _annotated_fields(ingress: Obj) -> Obj:
    """Returns the fields of our form that an Ingress's annotations stand for."""
    return dict(ingresses.ours({"metadata": ingress["metadata"], "spec": {}})["spec"])


def check_crowding(new: Obj, live: Obj | None, written_at: Callable[[Path], Path]) -> tuple[str, ...]:
    """Returns warnings if the replicas of an admitted object cannot all start, or not as it says.

    Raises ManifestInvalid for a contradiction that ``live`` does not have already.
    """
    present = crowdings(new)
    stored = {crowding.cause for crowding in crowdings(live or {})}
    added = [crowding for crowding in present if crowding.cause not in stored]
    if added and not (live is None and is_run(new)):
        raise ManifestInvalid([FieldError(path_text(written_at(path)), message) for path, message, _ in added])
    path_remarks = [*((path, f"keeps replicas from starting: {message}") for path, message, _ in present), *unspread(new)]
    return tuple(f"{path_text(written_at(path))} {remark}" for path, remark in path_remarks)


def _check_unhonoured(new: Obj, live: Obj | None, written_at: Callable[[Path], Path]) -> tuple[str, ...]:
    """Returns a warning for each limit of ``new`` that Veil does not enforce, and for each newly added field that it ignores.

    Raises ManifestInvalid for such a limit that ``live`` does not have.
    """
    lost = lost_limits(new)
    misplaced = misplaced_limits(new)
    if (lost or misplaced) and not (live is None and is_run(new)):
        stored = [*lost_limits(live), *misplaced_limits(live)] if live else []
        added = [(limit.path, limit.message) for limit in lost if limit not in stored]
        added += [(written_at(limit.path), limit.message) for limit in misplaced if limit not in stored]
        if added:
            raise ManifestInvalid([FieldError(path_text(path), message) for path, message in added])
    harmless = ignored_fields(new)
    known = ignored_fields(live) if live and harmless else []
    path_remarks = [*((limit.path, limit.message) for limit in lost), *(ignored for ignored in harmless if ignored not in known)]
    return tuple(f"{path_text(path)} {remark}" for path, remark in path_remarks)


def without_unwritable_preferences(
    new: Obj, admitted: Admitted, live: Obj | None, writer: ObjectWriter
) -> tuple[Obj, Admitted, tuple[str, ...]]:
    """Returns ``new`` without the placement preferences that the cluster cannot write, and a warning for each.

    The spec of ``new`` is the admitted one. :mod:`veil.model.manifest.kubernetes.wishes` says which fields are such preferences.
    """
    rest, paths = without_wishes(new)
    try:
        if paths:
            writer.check(admitted, live)
    except ManifestInvalid as refused:
        admitted = Admitted.of(rest)
        reason = f"{refused.errors[0].message}: {refused.hint}"
        return {**rest, "spec": admitted.spec}, admitted, tuple(f"{path_text(path)} is ignored: {reason}" for path in paths)
    return new, admitted, ()


def as_stored(new: Obj, admitted: Admitted, live: Obj | None) -> tuple[Obj, Admitted, tuple[str, ...]]:
    """Returns ``new``, whose spec is the admitted one, with the stored requests, limits and labels if its own mean the same.

    Where the figures cannot be compared with their author's, it also returns a warning.
    """
    if live is None:
        return new, admitted, ()
    labelled = with_stored_metadata(new, live)
    same = with_stored_resources(labelled, live)
    if same is new:
        return new, admitted, ()
    is_lost = is_reserved_only(live) and in_annotation(labelled)["spec"] != same["spec"]
    return same, Admitted.of(same), (_RESERVED_ONLY,) if is_lost else ()


def _placed_as_before(new: Obj, live: Obj | None) -> Obj:
    """Keeps the stored placement if the client only wrote back what it was shown, so that no replica is replaced.

    A Workload has more ways to express one placement than a pod has.
    """
    if new["kind"] != "Workload" or live is None:
        return new
    before = live["spec"].get("placement", {})
    is_same = rules_in(live["spec"]) and new["spec"].get("placement") == reads_back_as(before)
    return {**new, "spec": {**new["spec"], "placement": before}} if is_same else new


def _require_readable(new: Obj, live: Obj | None) -> None:
    if "template" in withheld_from(live) and not (new.get("spec") or {}).get("template"):
        raise Forbidden(
            f"this node cannot read the template of {new['kind']} {new['metadata'].get('name')}, so it cannot change the rest",
            hint="ask one of the namespace's home nodes, or apply the whole manifest",
        )
    whole = new["kind"] == "GitSource" and {"url", "ref"} <= (new.get("spec") or {}).keys()
    if "spec" in withheld_from(live) and not whole:
        raise Forbidden(
            f"this node cannot read the spec of {new['kind']} {new['metadata'].get('name')}, so it cannot change a part of it",
            hint="ask one of the namespace's home nodes, or apply the whole manifest",
        )


def _with_counted_replicas(new: Obj, live: Obj | None) -> Obj:
    """Keeps the stored number of replicas where a home node sets it: for a task pool, and with ``everyNode``."""
    spec = new.get("spec")
    before = (live or {}).get("spec") or {}
    if live is None or not isinstance(spec, dict) or new["kind"] != "Workload":
        return new
    is_counted = is_pool(live) or (spec.get("everyNode") is True and before.get("everyNode"))
    return {**new, "spec": {**spec, "replicas": before["replicas"]}} if is_counted else new


def _manifest_of(obj: Obj) -> Obj:
    """Returns the parts of an object that its schema judges."""
    metadata = {key: obj["metadata"][key] for key in ("name", "namespace", "labels", "annotations") if obj["metadata"].get(key)}
    return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": metadata} | (
        {"spec": obj["spec"]} if "spec" in obj else {}
    )


def _judged(obj: Obj, form: KubernetesForm | None) -> tuple[list[FieldError], list[str]]:
    """Returns the errors of an object, and the warnings if it has none."""
    written_at = form.written_at if form else as_is
    clean = _manifest_of(obj)
    if "spec" in withheld_from(obj):
        clean["spec"] = _STAND_INS.get(obj["kind"], {})
    try:
        checked = validate(_located(clean, form), kinds=(obj["kind"],))
    except ManifestInvalid as invalid:
        return invalid.errors, []
    return [], [f"{path_text(written_at(path))} {remark}" for path, remark in remarks(checked)]


def _located(obj: Obj, form: KubernetesForm | None) -> Located:
    return form.locate(Located(obj)) if form else Located(obj)


def _without_unknown(located: Located, validation: Validation) -> tuple[Obj, tuple[str, ...]]:
    """Returns the object without the fields that its schema lacks and that it can do without, and warnings of them."""
    warnings = []

    def drops(path: Path, is_known: bool) -> bool:
        if is_known and not _needs_single_run(path, located.value):
            return False
        fate = fate_of(located, path)
        where = path_text(located.written_at(path))
        if fate is None:
            warnings.extend([f'unknown field "{where}"'] if validation == "Warn" else [])
        elif fate.treatment in (Treatment.IGNORED, Treatment.UNSUPPORTED):
            warnings.append(f"{where} is ignored: {fate.why}")
        else:
            return False
        return True

    return _prune(located.value, schema(located.value["kind"]), (), drops), tuple(warnings)


def _needs_single_run(path: Path, obj: Obj) -> bool:
    """True for a field of the template that only a Pod that runs at most once honours, in an object that has no such Pod."""
    return "template" in path and POD_RULES not in path and bool(once_field(path)) and not is_once(obj)


def _prune(value: Any, allowed: Schema, path: Path, drops: Callable[[Path, bool], bool]) -> Any:
    """Returns ``value`` without the fields for which ``drops`` is true. That gets a path, and whether ``allowed`` has it."""
    if isinstance(value, list) and isinstance(allowed.get("items"), dict):
        return [_prune(item, allowed["items"], (*path, index), drops) for index, item in enumerate(value)]
    if not isinstance(value, dict) or "properties" not in allowed:
        return value
    kept = {}
    for key, sub in value.items():
        if key in allowed["properties"]:
            if not drops((*path, key), True):
                kept[key] = _prune(sub, allowed["properties"][key], (*path, key), drops)
        elif allowed.get("additionalProperties") is not False or has_field(allowed, key) or not drops((*path, key), False):
            kept[key] = sub
    return kept
