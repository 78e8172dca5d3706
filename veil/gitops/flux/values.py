"""Reads and merges files of a chart's values, as Helm does. Pure."""

from veil.errors import InvalidInput
from veil.manifest.fates.sops import ciphertexts
from veil.manifest.fates.verdicts import UNOPENED
from veil.manifest.parse import documents
from veil.types import Obj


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
