"""Decides whether a template is sealed where its author does not say. Pure.

A stored object keeps its value, because a change would replace its replicas. A new one gets the cluster's default. A manifest
knows neither, so the node that writes the object decides.
"""

from veil.base.types import Obj
from veil.model.kube_rules.patches import merge
from veil.model.kube_rules.selectors import dig

FIELD = "confidential"

_SPECS = {"Workload": ["spec"], "CronJob": ["spec", "workload", "spec"]}


def with_confidential(new: Obj, live: Obj | None, *, by_default: bool) -> Obj:
    """Returns ``new``, which no schema has checked yet, with a value for ``confidential``."""
    if not is_undecided(new) or (live and _spec(new) == _spec(live)):
        return new
    return _with_value(new, _spec(live).get(FIELD, by_default) if live else by_default)


def as_undecided(obj: Obj) -> Obj:
    """Returns a Workload or a CronJob without ``confidential``."""
    return _with_value(obj, None)


def is_undecided(obj: Obj) -> bool:
    """True if ``obj`` has a template, and does not say whether that is sealed."""
    return "template" in _spec(obj) and _spec(obj).get(FIELD) is None


def public_warnings(decided: Obj, *, is_new: bool) -> tuple[str, ...]:
    """Returns a warning if the template of a Workload or a CronJob is public."""
    if _spec(decided).get(FIELD):
        return ()
    kind = decided["kind"]
    field = ".".join((*_SPECS[decided["kind"]], FIELD))
    effect = "" if is_new or kind == "CronJob" else ", which replaces its replicas"
    return (
        f"all members can read the images, commands, variables and files of {kind} {decided['metadata']['name']}: "
        f"set {field} to true to seal them{effect}, or to false to accept that",
    )


def _spec(obj: Obj) -> Obj:
    spec = dig(obj, _SPECS[obj["kind"]]) if obj["kind"] in _SPECS else None
    return spec if isinstance(spec, dict) else {}


def _with_value(obj: Obj, value: bool | None) -> Obj:
    patch: Obj = {FIELD: value}
    for name in reversed(_SPECS[obj["kind"]]):
        patch = {name: patch}
    changed: Obj = merge(obj, patch)
    return changed
