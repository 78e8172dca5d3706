"""Gives the values of a tenant's Secret a type that no log, traceback or message can show.

Objects are JSON, so the type is a dict, and encoders write it whole. Only a reader that takes a value out of it has a plain text.
A dataclass that holds such texts, like a container's variables, leaves that field out of its ``repr``.
"""

from typing import Any

from veil.base.types import Obj

SECRET_FIELDS = {"Secret": "data", "GitSource": "credentials"}
"""Maps each kind that holds secret values to their field in its spec."""


class SecretData(dict[str, Any]):
    """Holds secret values by key. It prints as ``SecretData(***)``, also inside another object, and so do its copies."""

    __slots__ = ()

    def __repr__(self) -> str:
        return "SecretData(***)"

    def copy(self) -> "SecretData":
        return SecretData(self)

    def __or__(self, other: dict[str, Any]) -> "SecretData":  # type: ignore[override]
        return SecretData({**self, **other})

    def __ror__(self, other: dict[str, Any]) -> "SecretData":  # type: ignore[override]
        return SecretData({**other, **self})


def with_secret_data(obj: Obj) -> Obj:
    """Returns ``obj`` with its secret values as :class:`SecretData`; ``obj`` itself if it has none."""
    field = SECRET_FIELDS.get(obj["kind"], "")
    spec = obj.get("spec")
    if not field or not isinstance(spec, dict) or not isinstance(spec.get(field), dict):
        return obj
    return obj | {"spec": spec | {field: SecretData(spec[field])}}
