"""The API renders objects as the tables that `veil get` and kubectl print (``Accept: application/json;as=Table``).

https://kubernetes.io/docs/reference/using-api/api-concepts/#receiving-resources-as-tables
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from typing import Any

from veil.api.kinds import Column, Kind
from veil.api.kubernetes.autoscalers import targets
from veil.base.types import Obj
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.values.conditions import find_condition

_NAME = Column("Name", "metadata.name", description="unique within its namespace")
_SHORT_CHARS = 17
COMMIT_CHARS = 7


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
        "rows": [{"cells": [cell(obj, column, now_s) for column in columns]} | _row_object(obj, include) for obj in objects],
    }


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
    value = dig(obj, path.split("."))
    if form == "ports":
        return ",".join(map(_port, value or ())) or "<none>"
    if form == "addresses":
        return ",".join(str(ingress.get("ip") or ingress.get("hostname")) for ingress in value or ()) or "<none>"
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
    if form == "count":
        return len(value or ())
    if form == "values":
        return ", ".join(map(str, (value or {}).values()))
    if form == "commit":
        return str(value or "")[:COMMIT_CHARS]
    if form == "short":
        return shorten(str(value or ""))
    if column.type == "date":
        return age(str(value), now_s) if value else "<unknown>"
    if column.type == "boolean":
        return bool(value)
    if value is None:
        return 0 if column.type == "integer" else ""
    return value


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
    return f"{seconds // 3600}h" if seconds < 48 * 3600 else f"{seconds // 86400}d"
