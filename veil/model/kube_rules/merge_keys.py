"""Knows the lists of Kubernetes' types whose items are merged one by one, and what tells their items apart.

All other lists are replaced. `make test-rules` compares the tables with the API server's, for the kinds that Veil serves.
"""

from collections.abc import Container

from veil.base.types import Obj

MERGE_KEYS: dict[str, tuple[str, ...]] = {
    "containers": ("name",),
    "initContainers": ("name",),
    "ephemeralContainers": ("name",),
    "volumes": ("name",),
    "env": ("name",),
    "imagePullSecrets": ("name",),
    "ports": ("containerPort", "port"),
    "volumeMounts": ("mountPath",),
    "volumeDevices": ("devicePath",),
    "schedulingGates": ("name",),
    "resourceClaims": ("name",),
    "hostAliases": ("ip",),
    "topologySpreadConstraints": ("topologyKey",),
    "conditions": ("type",),
    "ownerReferences": ("uid",),
}
"""The lists of these fields are merged, by the first of the named keys that an item has."""

SETS = ("finalizers",)
"""These fields have lists of texts that are merged."""

_SECOND_KEYS = {"ports": ("protocol", "TCP"), "topologySpreadConstraints": ("whenUnsatisfiable", "DoNotSchedule")}
"""Two items of these lists may share their key. This field, with its default, then tells them apart, though not for a patch."""


def merge_key(field: str, item: Container[str]) -> str:
    """Returns the field by which a strategic merge patch finds an item of the list ``field``; empty if it has none."""
    return next((name for name in MERGE_KEYS.get(field, ()) if name in item), "")


def identifying_fields(field: str, item: Obj) -> Obj:
    """Returns the fields by which server-side apply and kustomize find an item; empty if it has none."""
    if not (key := merge_key(field, item)):
        return {}
    second, default = _SECOND_KEYS.get(field, (key, item[key]))
    return {key: item[key], second: item.get(second) or default}
