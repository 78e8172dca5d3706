"""Reads numbers, and true and false, by the types of an object's fields, however YAML writes them.

``defaultMode: 0755`` is 493, ``replicas: 2.0`` is 2 and ``hostNetwork: yes`` is true, as for kubectl. Where a field is text, what
was typed stays.
"""

from typing import Any

from veil.base.types import Obj
from veil.model.manifest.kubernetes.forms import form_of
from veil.model.manifest.schemas import API_VERSION, FILE_KINDS, KINDS, Schema, schema
from veil.model.manifest.values.scalars import Unquoted


def settled(value: Any) -> Any:
    """Returns an object, or a list of such (``kind: List``), made of JSON's types alone.

    What is unknown stays as it was typed.
    """
    if not isinstance(value, dict):
        return _settled(value, {})
    kind = value.get("kind")
    items = value.get("items")
    if isinstance(kind, str) and kind.endswith("List") and isinstance(items, list):
        type_fields = {"apiVersion": value.get("apiVersion"), "kind": kind.removesuffix("List")}
        settled_items = [_settled(item, _fields({**type_fields, **item} if isinstance(item, dict) else {})) for item in items]
        return {**_settled({**value, "items": []}, {}), "items": settled_items}
    return _settled(value, _fields(value))


def _fields(obj: Obj) -> Schema:
    kind = obj.get("kind")
    version = obj.get("apiVersion")
    if form := form_of(version, kind):
        return form.schema()
    return schema(str(kind)) if kind in FILE_KINDS or (version == API_VERSION and kind in KINDS) else {}


def _settled(value: Any, part: Schema | bool) -> Any:
    part = part if isinstance(part, dict) else {}
    if isinstance(value, dict):
        properties = part.get("properties", {})
        additional = part.get("additionalProperties", {})
        return {name: _settled(item, properties.get(name, additional)) for name, item in value.items()}
    if isinstance(value, list):
        return [_settled(item, part.get("items", {})) for item in value]
    return _scalar(value, part.get("type", [])) if isinstance(value, Unquoted | float) else value


def _scalar(value: Unquoted | float, wanted: str | list[str]) -> str | int | float | bool:
    wanted = [wanted] if isinstance(wanted, str) else wanted
    parsed = value.yaml_1_1_value if isinstance(value, Unquoted) else value
    if isinstance(parsed, bool):
        return parsed if "boolean" in wanted else str(value)
    if isinstance(parsed, float) and parsed.is_integer() and "integer" in wanted:
        return int(parsed)
    if "number" in wanted or ("integer" in wanted and isinstance(parsed, int)):
        return parsed
    return str(value) if isinstance(value, Unquoted) else value
