"""The table of autoscalers shows use and targets as kubectl's users know them: ``cpu: 45%/80%``."""

from collections.abc import Sequence

from veil.base.types import Obj
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.autoscalers import FIELDS, MEASURED, metrics_of

UNKNOWN = "<unknown>"


def targets(spec: Obj, current: Sequence[Obj]) -> str:
    """Returns each metric of ``spec`` with its ``current`` value. A writer can seal any spec, so this assumes no shape."""
    metrics = metrics_of(spec)
    numbered = enumerate(metrics if isinstance(metrics, list) else ())
    return ", ".join(_target(metric, current[index] if index < len(current) else {}) for index, metric in numbered)


def _target(metric: Obj, current: Obj) -> str:
    kind = dig(metric, ["type"])
    if kind not in MEASURED:
        return f"{kind}: {UNKNOWN}"
    field = FIELDS[kind]
    name = dig(metric, [FIELDS[kind], "name"])
    is_share = dig(metric, [field, "target", "type"]) == "Utilization"
    if is_share:
        figure = "averageUtilization"
        unit = "%"
    else:
        figure = "averageValue"
        unit = ""
    now = dig(current, [field, "current", figure]) if dig(current, [field, "name"]) == name else None
    return f"{name}: {UNKNOWN if now is None else f'{now}{unit}'}/{dig(metric, [field, 'target', figure])}{unit}"
