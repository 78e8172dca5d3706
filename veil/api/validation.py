"""A write to a chain-held object must pass these checks before anything of it leaves this node.

The kinds' schemas decide (:mod:`veil.manifest.validation.validate`). Unknown fields are errors, unless the client asked to be
warned (then they are dropped, and it is told) or to have them ignored.
"""

from typing import Any

from veil.api.ports import ObjectWriter
from veil.api.targets import Validation
from veil.errors import FieldError, Forbidden, ManifestInvalid
from veil.manifest.kubernetes.forms import KubernetesForm, unheard
from veil.manifest.kubernetes.pod_placement import reads_back_as
from veil.manifest.kubernetes.wishes import remarks_on_groups, without_wishes
from veil.manifest.network import ingresses
from veil.manifest.parse import Located, Path, as_is, path_text
from veil.manifest.placement import rules_in
from veil.manifest.records import record_of
from veil.manifest.schemas import Schema, schema
from veil.manifest.validation.rules import remarks
from veil.manifest.validation.validate import validate
from veil.manifest.withheld import withheld_from
from veil.objects.canonical import Admitted
from veil.types import Obj

_STAND_INS: dict[str, Obj] = {"Ingress": {"defaultBackend": {"service": {"name": "any", "port": {"number": 80}}}}}
"""Valid specs in place of those that this node cannot read, for kinds whose annotations have rules of their own."""


def admissible(
    new: Obj, live: Obj | None, validation: Validation, *, form: KubernetesForm | None = None
) -> tuple[Admitted, tuple[str, ...]]:
    """Returns what is to be anchored of ``new``, and warnings for the client, who wrote it in ``form``. What ``live`` asked for
    in vain already is no news.

    Raises ManifestInvalid, Forbidden.
    """
    written_at = form.written_at if form else as_is
    _require_readable(new, live)
    new = _counted(new, live)
    warnings: tuple[str, ...] = ()
    clean = _manifest_of(new)
    if validation != "Strict":
        dropped: list[Path] = []
        clean = _prune(clean, schema(new["kind"]), (), dropped)
        warnings = tuple(f'unknown field "{path_text(written_at(path))}"' for path in dropped) if validation == "Warn" else ()
    checked, record = (
        validate(Located(clean, written_at=written_at, fields=form and form.schema), kinds=(new["kind"],)),
        record_of(new),
    )
    said = [*remarks(checked), *remarks_on_groups(checked)]
    warnings += tuple(f"{path_text(written_at(path))} {remark}" for path, remark in said) + newly_unheard(new, live)
    checked = _placed_as_before(checked, live) if form else checked
    return Admitted.of({**checked, "status": record} if record else checked), warnings


def check_annotations(new: Obj, live: Obj, *, form: KubernetesForm | None) -> tuple[str, ...]:
    """Judges a write that changes only annotations as a new object is judged, and returns warnings for the client.

    Raises ManifestInvalid with the errors that ``live`` does not have already: those must not keep anybody from mending it.
    """
    if (new["metadata"].get("annotations") or {}) == (live["metadata"].get("annotations") or {}):
        return ()
    (errors, warnings), (known_errors, known_warnings) = _judged(new, form), _judged(live, form)
    if errors := [error for error in errors if error not in known_errors]:
        raise ManifestInvalid(errors)
    return tuple(text for text in warnings if text not in known_warnings)


def with_annotated_fields(new: Obj, live: Obj) -> Obj:
    """Returns an Ingress in our form with the fields that its changed annotations stand for; other objects as they are.

    `kubectl annotate ingress` and `veil annotate` patch our form, in which an issuer is a field.
    """
    if new["kind"] != ingresses.KIND or not isinstance(new.get("spec"), dict):
        return new
    before, after = (ingresses.ours({"metadata": obj["metadata"], "spec": {}})["spec"] for obj in (live, new))
    spec = {
        name: value for name, value in new["spec"].items() if name in after or before.get(name) != value or name not in before
    }
    return {**new, "spec": spec | {name: value for name, value in after.items() if before.get(name) != value}}


def newly_unheard(new: Obj, live: Obj | None) -> tuple[str, ...]:
    """Returns a warning for each thing that ``new`` asks for in vain, and ``live`` did not."""
    known = unheard(live) if live else []
    return tuple(f"{path_text(path)} {remark}" for path, remark in unheard(new) if (path, remark) not in known)


def granted(new: Obj, admitted: Admitted, live: Obj | None, writer: ObjectWriter) -> tuple[Obj, Admitted, tuple[str, ...]]:
    """Returns ``new``, whose spec is the admitted one, without the wishes that the cluster cannot write, and a warning for
    each."""
    rest, paths = without_wishes(new)
    try:
        if paths:
            writer.check(admitted, live)
    except ManifestInvalid as refused:
        admitted, why = Admitted.of(rest), f"{refused.errors[0].message}: {refused.hint}"
        return {**rest, "spec": admitted.spec}, admitted, tuple(f"{path_text(path)} is ignored: {why}" for path in paths)
    return new, admitted, ()


def _placed_as_before(new: Obj, live: Obj | None) -> Obj:
    """A Workload has more ways to say one placement than a pod. One that was only shown and written back replaces no replica."""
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


def _counted(new: Obj, live: Obj | None) -> Obj:
    """Where a home node counts the replicas, nobody else's number stands."""
    spec, before = new.get("spec"), (live or {}).get("spec") or {}
    if (
        not isinstance(spec, dict)
        or new["kind"] != "Workload"
        or spec.get("everyNode") is not True
        or not before.get("everyNode")
    ):
        return new
    return {**new, "spec": {**spec, "replicas": before["replicas"]}}


def _manifest_of(obj: Obj) -> Obj:
    """Returns the parts of an object that its schema judges."""
    metadata = {key: obj["metadata"][key] for key in ("name", "namespace", "labels", "annotations") if obj["metadata"].get(key)}
    return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": metadata} | (
        {"spec": obj["spec"]} if "spec" in obj else {}
    )


def _judged(obj: Obj, form: KubernetesForm | None) -> tuple[list[FieldError], list[str]]:
    """Returns the errors of an object, and the warnings if it has none."""
    written_at, clean = form.written_at if form else as_is, _manifest_of(obj)
    if "spec" in withheld_from(obj):
        clean["spec"] = _STAND_INS.get(obj["kind"], {})
    try:
        checked = validate(Located(clean, written_at=written_at, fields=form and form.schema), kinds=(obj["kind"],))
    except ManifestInvalid as invalid:
        return invalid.errors, []
    return [], [f"{path_text(written_at(path))} {remark}" for path, remark in remarks(checked)]


def _prune(value: Any, allowed: Schema, path: Path, dropped: list[Path]) -> Any:
    """``value`` without the fields that ``allowed`` does not know; their paths are added to ``dropped``."""
    if isinstance(value, list) and isinstance(allowed.get("items"), dict):
        return [_prune(item, allowed["items"], (*path, index), dropped) for index, item in enumerate(value)]
    if not isinstance(value, dict) or "properties" not in allowed:
        return value
    kept = {}
    for key, sub in value.items():
        if key in allowed["properties"]:
            kept[key] = _prune(sub, allowed["properties"][key], (*path, key), dropped)
        elif allowed.get("additionalProperties") is False:
            dropped.append((*path, key))
        else:
            kept[key] = sub
    return kept
