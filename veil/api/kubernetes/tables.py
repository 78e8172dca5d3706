"""The API renders objects as the tables that `veil get` and kubectl print (``Accept: application/json;as=Table``).

https://kubernetes.io/docs/reference/using-api/api-concepts/#receiving-resources-as-tables
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from typing import Any

from veil.api.kinds import Column, Kind
from veil.api.kubernetes.autoscalers import targets
from veil.api.kubernetes.pod_columns import last_restart, status_word
from veil.base.types import Obj
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.values.conditions import find_condition

_NAME = Column("Name", "metadata.name", description="unique within its namespace")
_SHORT_CHARS = 17
COMMIT_CHARS = 7
_MODES = {"ReadWriteOnce": "RWO", "ReadOnlyMany": "ROX", "ReadWriteMany": "RWX", "ReadWriteOncePod": "RWOP"}


def table(kind: Kind, objects: Sequence[Obj], metadata: Obj, *, now_s: float, include: str = "Metadata") -> Obj:
    """Returns a Table of ``objects``. ``include`` (None, Metadata, Object) is what each row carries besides its cells."""
    columns = (_NAME, *kind.columns)
    return {
        "kind": "Table",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": metadata,
        "columnDefinitions": [
            {
                "name": column.name,
                "type": column.type if column.type != "date" else "string",
                "format": "name" if column is _NAME else "",
                "description": column.description,
                "priority": column.priority,
            }
            for column in columns
        ],
        "rows": [
            {"cells": [_cell_or_mark(obj, column, now_s) for column in columns]} | _row_object(obj, include) for obj in objects
        ],
    }


def _cell_or_mark(obj: Obj, column: Column, now_s: float) -> Any:
    """Any writer can put a malformed object on the chain, which must not hide the other rows."""
    try:
        return cell(obj, column, now_s)
    except ArithmeticError, AttributeError, KeyError, TypeError, ValueError:
        return "<invalid>"


def _row_object(obj: Obj, include: str) -> Obj:
    if include == "None":
        return {}
    if include == "Object":
        return {"object": obj}
    partial = {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": obj["metadata"]}
    return {"object": partial}


def cell(obj: Obj, column: Column, now_s: float) -> Any:
    """Returns the value of one column, as it is printed."""
    form, _, path = column.path.rpartition(":")
    if form in ("condition", "reason"):
        condition = find_condition(obj, path)
        return condition.get("status", "Unknown") if form == "condition" else condition.get("reason", "")
    if form == "label":
        return dig(obj, ["metadata", "labels", path]) or "<none>"
    if form == "lasting" and obj["metadata"].get("deletionTimestamp"):
        return "Terminating"
    if form == "ratio":
        count, total = (dig(obj, part.split(".")) for part in path.split(","))
        unknown = "?" if obj.get("status") else 0
        return f"{unknown if count is None else count}/{total or 0}"
    if form == "took":
        since, until = (dig(obj, part.split(".")) for part in path.split(","))
        return age(str(since), _seconds(str(until), now_s)) if since else ""
    if form == "count":
        return sum(len(dig(obj, part.split(".")) or ()) for part in path.split(","))
    if form == "pod":
        return status_word(obj) if "status" in obj else ""
    if form == "subjects":
        return ", ".join(_subject(subject) for subject in obj.get("subjects") or () if dig(subject, ["kind"]) == path)
    value = dig(obj, path.split("."))
    if form == "restarts":
        return f"{value} ({age(since, now_s)} ago)" if value and (since := last_restart(obj)) else value or 0
    if form in ("names", "images"):
        return ",".join(container.get(form.removesuffix("s"), "") for container in value or ())
    if form == "selector":
        return _selector(value or {}) or "<none>"
    if form == "flag":
        return str(bool(value))
    if form == "modes":
        return ",".join(short for mode, short in _MODES.items() if mode in (value or ()))
    if form == "web":
        return "80, 443" if value else "80"
    if form == "ports":
        return ",".join(map(_port, value or ())) or "<none>"
    if form == "addresses":
        return ",".join(str(ingress.get("ip") or ingress.get("hostname")) for ingress in value or ()) or column.missing
    if form == "subsets":
        return ",".join(_ready_addresses(value or ())) or "<none>"
    if form == "endpoints":
        return ",".join(address for endpoint in value or () for address in endpoint["addresses"]) or "<none>"
    if form == "hosts":
        if hostnames := dig(obj, ["spec", "hostnames"]) or dig(obj, ["spec", "route", "hostnames"]):  # of an HTTPRoute
            return ",".join(map(str, hostnames))
        return ",".join(dict.fromkeys(str(rule.get("host", "*")) for rule in value or [{}]))
    if form == "reference":
        return f"{dig(value, ['kind'])}/{dig(value, ['name'])}" if value else "<withheld>"
    if form == "targets":
        return targets(value, dig(obj, ["status", "currentMetrics"]) or []) if value else "<withheld>"
    if form == "values":
        return ", ".join(map(str, (value or {}).values()))
    if form == "commit":
        return str(value or "")[:COMMIT_CHARS]
    if form == "short":
        return shorten(str(value or ""))
    if column.type == "date":
        return age(str(value), now_s) if value else column.missing or "<unknown>"
    if column.type == "boolean":
        return bool(value)
    if value in (None, ""):
        return 0 if column.type == "integer" else column.missing
    return value


def _selector(selector: Obj) -> str:
    """Returns a map of labels, or a label selector, as -l takes it."""
    if all(isinstance(value, str) for value in selector.values()):
        selector = {"matchLabels": selector}
    terms = [(key, f"{key}={value}") for key, value in (selector.get("matchLabels") or {}).items()]
    for expression in selector.get("matchExpressions") or ():
        key = expression.get("key", "")
        operator = expression.get("operator", "")
        of_values = f"{key} {operator.lower()} ({','.join(sorted(expression.get('values') or ()))})"
        terms.append((key, {"Exists": key, "DoesNotExist": f"!{key}"}.get(operator, of_values)))
    return ",".join(text for _, text in sorted(terms))


def _subject(subject: Obj) -> str:
    return (
        f"{subject.get('namespace', '')}/{subject.get('name')}"
        if subject["kind"] == "ServiceAccount"
        else str(subject.get("name"))
    )


def _ready_addresses(subsets: Iterable[Obj]) -> Iterator[str]:
    """Yields the address and port of each ready pod."""
    for subset in subsets:
        for address in subset.get("addresses", ()):
            yield from (f"{address['ip']}:{port['port']}" for port in subset["ports"] or [{"port": "*"}])


def _port(port: Obj) -> str:
    """Returns a Service's port as kubectl prints it."""
    outside = f":{port['nodePort']}" if "nodePort" in port else ""
    return f"{port['port']}{outside}/{port.get('protocol', 'TCP')}"


def shorten(text: str) -> str:
    """Shortens an identifier to its first and last characters."""
    return text if len(text) <= _SHORT_CHARS else f"{text[:8]}…{text[-8:]}"


def _seconds(timestamp: str, otherwise: float) -> float:
    """Returns a timestamp in Unix seconds, or ``otherwise`` if it is invalid."""
    try:
        return datetime.fromisoformat(timestamp).astimezone(UTC).timestamp()
    except ValueError:
        return otherwise


def age(timestamp: str, now_s: float) -> str:
    """Returns how long ago ``timestamp`` was, in the coarse units that kubectl uses."""
    then = _seconds(timestamp, float("nan"))
    if then != then:
        return "<invalid>"
    seconds = max(0, int(now_s - then))
    if seconds < 120:
        return f"{seconds}s"
    if seconds < 10 * 60:
        return f"{seconds // 60}m{seconds % 60}s" if seconds % 60 else f"{seconds // 60}m"
    if seconds < 3 * 3600:
        return f"{seconds // 60}m"
    hours = seconds // 3600
    if hours < 48:
        return f"{hours}h{minutes}m" if hours < 8 and (minutes := seconds // 60 % 60) else f"{hours}h"
    return f"{hours // 24}d{hours % 24}h" if hours < 8 * 24 and hours % 24 else f"{hours // 24}d"
