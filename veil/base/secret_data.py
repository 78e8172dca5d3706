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

    def copy(self) -> SecretData:
        return SecretData(self)

    def __or__(self, other: dict[str, Any]) -> SecretData:  # type: ignore[override]
        return SecretData({**self, **other})

    def __ror__(self, other: dict[str, Any]) -> SecretData:  # type: ignore[override]
        return SecretData({**other, **self})


def with_secret_data(obj: Obj) -> Obj:
    """Returns ``obj`` with its secret values as :class:`SecretData`; ``obj`` itself if its kind has none.

    The annotations count too, because ``kubectl apply`` leaves a copy of the whole object there.
    """
    if obj["kind"] not in SECRET_FIELDS:
        return obj
    concealed = dict(obj)
    for part, field in (("spec", SECRET_FIELDS[obj["kind"]]), ("metadata", "annotations")):
        fields = obj.get(part)
        if isinstance(fields, dict) and isinstance(fields.get(field), dict):
            concealed[part] = fields | {field: SecretData(fields[field])}
    return concealed
