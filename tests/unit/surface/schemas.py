"""Every field of every kind of object and of file that people write, and of the status that programs read."""

from tests.unit.surface.entries import Entries, Facts, Name, facts
from veil.model.manifest.schemas import FILE_KINDS, KINDS, Schema, schema

BOUNDS = ("minimum", "maximum", "minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties")


def schemas() -> Entries:
    found: Entries = {}
    for kind in (*KINDS, *FILE_KINDS):
        found |= _fields(schema(kind), kind, written=True)
    return found


def _fields(part: Schema, path: str, *, written: bool) -> Entries:
    """Below ``part``. ``written``: by people, so that less may be needed later; else read by them, so that nothing may go."""
    found: Entries = {}
    needed = part.get("required", ())
    for name, field in part.get("properties", {}).items():
        below = written and name != "status"
        state = facts(**{"required" if below else "always": name in needed or None})
        found[Name("schemas", path, name)] = _meaning(field) | state
        found |= _fields(field, f"{path}.{name}", written=below)
    for word, member in (("items", "[]"), ("additionalProperties", "*"), ("propertyNames", "(name)")):
        if isinstance(inner := part.get(word), dict):
            found[Name("schemas", path, member)] = _meaning(inner)
            found |= _fields(inner, path + member, written=written)
    return found


def _meaning(field: Schema) -> Facts:
    choices = [field["const"]] if "const" in field else field.get("enum")
    return facts(
        type=field.get("type"),
        choices=choices,
        default=field.get("default"),
        pattern=field.get("pattern"),
        format=field.get("format"),
        unique=field.get("uniqueItems") or None,
        closed=field.get("additionalProperties") is False or None,
        **{bound: field.get(bound) for bound in BOUNDS},
    )
