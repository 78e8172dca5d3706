"""Reads every_field.yaml, and derives from the schemas which fields it has to mark."""

from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from veil.api.kinds import KINDS
from veil.base.types import Obj
from veil.client.kinds import Resource
from veil.model.manifest.schemas import Schema


@cache
def manifests() -> list[Obj]:
    """Returns the manifests, still with their marks."""
    file = yaml.safe_load(Path(__file__).with_suffix(".yaml").read_text())
    objects = []
    for obj in file["objects"]:
        variants = [_filled(obj, key, entry) for key in ("POD", "TEMPLATE") for entry in file[key]]
        objects += [variant for variant in variants if variant != obj] or [obj]
    return [obj for obj in objects if not (obj["kind"] == "DaemonSet" and "claimName" in str(obj))]  # a claim is on one node


def _filled(value: Any, key: str, entry: Obj) -> Any:
    if not isinstance(value, dict):
        return value
    return (entry if key in value else {}) | {name: _filled(item, key, entry) for name, item in value.items() if name != key}


def resource_of(obj: Obj) -> Resource:
    resources = {(kind.resource.api_version, kind.resource.kind): kind.resource for kind in KINDS}
    return resources[obj["apiVersion"], obj["kind"]]


def text_fields(schema: Schema, field: str) -> Iterator[str]:
    """Yields each field below ``field`` that can hold a text of its author. A part without a schema counts as one field."""
    types = schema.get("type", "object")
    if "enum" in schema or "const" in schema:
        return
    if "items" in schema:
        yield from text_fields(schema["items"], field)
    elif "properties" in schema:
        for name, below in schema["properties"].items():
            yield from text_fields(below, f"{field}.{name}")
    elif isinstance(values := schema.get("additionalProperties"), dict):
        yield f"{field}.KEY"
        yield from text_fields(values, f"{field}.VALUE")
    elif any(name in types for name in ("string", "object", "array")):
        yield field
