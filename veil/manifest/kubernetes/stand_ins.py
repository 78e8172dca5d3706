"""A replica's node knows neither a pod's uid nor its service account. Variables that ask for them are stored with stand-ins."""

from typing import Any

from veil.kube_rules.selectors import dig
from veil.types import Obj

KEPT = "fieldRefs"
"""What is kept of a container has each such ``fieldRef`` here, by its variable's name."""

UID, _ACCOUNT = "metadata.uid", "spec.serviceAccountName"


def replaced(variables: list[Any], pod: Obj) -> tuple[list[Any], Obj]:
    """Returns the variables to store, and what to keep of them. ``pod`` has the fields without effect."""
    stand_ins = [(one, _stand_in(one, pod)) for one in variables]
    return [new or one for one, new in stand_ins], {one["name"]: one["valueFrom"]["fieldRef"] for one, new in stand_ins if new}


def restored(variables: list[Obj], kept: Any, pod: Obj) -> list[Obj]:
    """Returns the variables as they were written, where their stand-ins are still stored."""
    written = [{"name": one["name"], "valueFrom": {"fieldRef": dig(kept, [one["name"]])}} for one in variables]
    return [was if _stand_in(was, pod) == one else one for one, was in zip(variables, written, strict=True)]


def asks_for_uid(kept: Any) -> bool:
    return isinstance(kept, dict) and any(dig(one, ["fieldPath"]) == UID for one in kept.values())


def _stand_in(variable: Any, pod: Obj) -> Obj | None:
    """A malformed variable has none, and is left to the schema."""
    path = dig(variable, ["valueFrom", "fieldRef", "fieldPath"])
    if path not in (UID, _ACCOUNT) or variable.keys() != {"name", "valueFrom"}:
        return None
    if len(variable["valueFrom"]) > 1 or not isinstance(name := variable["name"], str):
        return None
    if path == UID:
        return {"name": name, "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
    return {"name": name, "value": pod.get("serviceAccountName") or pod.get("serviceAccount") or "default"}
