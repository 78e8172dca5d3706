"""Replaces the variables that ask for a pod's uid or service account, because a replica's node knows neither.

The *stand-in* for the uid is the pod's name. For the account it is the name in the manifest, or "default".
"""

from typing import Any

from veil.base.types import Obj
from veil.model.kube_rules.selectors import dig

KEPT = "fieldRefs"
"""A container's ignored fields have each replaced ``fieldRef`` under this key, by its variable's name."""

UID = "metadata.uid"
_ACCOUNT = "spec.serviceAccountName"


def replaced(variables: list[Any], pod: Obj) -> tuple[list[Any], Obj]:
    """Returns the variables to store, and what to keep of them. ``pod`` has the fields without effect."""
    stand_ins = [(variable, _stand_in(variable, pod)) for variable in variables]
    return [stand_in or variable for variable, stand_in in stand_ins], {
        variable["name"]: variable["valueFrom"]["fieldRef"] for variable, stand_in in stand_ins if stand_in
    }


def restored(variables: list[Obj], kept: Any, pod: Obj) -> list[Obj]:
    """Returns the variables as they were written, where their stand-ins are still stored."""
    written = [{"name": variable["name"], "valueFrom": {"fieldRef": dig(kept, [variable["name"]])}} for variable in variables]
    return [
        original if _stand_in(original, pod) == variable else variable
        for variable, original in zip(variables, written, strict=True)
    ]


def asks_for_uid(kept: Any) -> bool:
    return isinstance(kept, dict) and any(dig(field_ref, ["fieldPath"]) == UID for field_ref in kept.values())


def _stand_in(variable: Any, pod: Obj) -> Obj | None:
    """Returns the variable to store in place of ``variable``; None if it needs none, or is malformed and left to the schema."""
    path = dig(variable, ["valueFrom", "fieldRef", "fieldPath"])
    if path not in (UID, _ACCOUNT) or variable.keys() != {"name", "valueFrom"}:
        return None
    if len(variable["valueFrom"]) > 1 or not isinstance(name := variable["name"], str):
        return None
    if path == UID:
        return {"name": name, "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
    return {"name": name, "value": pod.get("serviceAccountName") or pod.get("serviceAccount") or "default"}
