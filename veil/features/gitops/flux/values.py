"""Reads and merges files of a chart's values, as Helm does. Pure."""

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.manifest.fates.sops import ciphertexts
from veil.model.manifest.fates.verdicts import UNOPENED
from veil.model.manifest.parse import documents


def parsed_values(text: bytes, name: str) -> Obj:
    values: Obj = {}
    for document in documents(text, name):
        if not isinstance(document.value, dict):
            raise InvalidInput(f"the values in {name} must be a mapping")
        if any(ciphertexts(document.value)):
            raise InvalidInput(f"{name} {UNOPENED}")
        values = merged_values(values, document.value)
    return values


def merged_values(earlier: Obj, later: Obj) -> Obj:
    merged = earlier | later
    for name, value in later.items():
        if isinstance(value, dict) and isinstance(earlier.get(name), dict):
            merged[name] = merged_values(earlier[name], value)
    return merged
