"""Describes each kind in the forms that users write, for `veil explain` and the manual's reference. Pure."""

from collections.abc import Iterator
from typing import NamedTuple

from veil.model.manifest import schemas
from veil.model.manifest.kubernetes.forms import FORMS
from veil.model.manifest.schemas import Schema
from veil.model.manifest.validation.roles import VERSION as ROLES_VERSION

_PURPOSES = {
    "Deployment": "Keeps a number of equal Pods running, and replaces them in a rollout.",
    "DaemonSet": "Runs one Pod on each node that it may use.",
    "StatefulSet": "Runs Pods that each keep a name and their own claims.",
    "Job": "Runs Pods until they have succeeded.",
    "Pod": "Runs containers together on one node.",
    "HTTPRoute": "Leads outside clients' HTTP requests to Services, by host, path and weight.",
}
"""The schemas of these kinds say only what Veil stores them as."""

_STRING_DATA = {
    "type": "object",
    "additionalProperties": {"type": "string"},
    "description": "The values as plain text. They are stored and shown in data, and replace its values of the same names.",
}


class DescribedForm(NamedTuple):
    kind: str
    api_version: str
    schema: Schema


def kinds() -> list[str]:
    """Returns every kind that has a description."""
    return sorted({*schemas.KINDS, *schemas.FILE_KINDS, *schemas.ROLE_KINDS, *(form.kind for form in FORMS)})


def forms_of(kind: str) -> list[DescribedForm]:
    """Returns Kubernetes' forms of a kind, and then Veil's own. The list is empty for a kind that users do not write."""
    if kind in schemas.ROLE_KINDS:
        return [_role_form(kind)]
    forms = [DescribedForm(kind, form.api_version, form.schema()) for form in FORMS if form.kind == kind]
    if kind in _PURPOSES:
        forms = [
            form._replace(schema=form.schema | {"description": f"{_PURPOSES[kind]} {form.schema['description']}"})
            for form in forms
        ]
    if kind == "Secret":
        forms = [_with_fields(forms[0], {"stringData": _STRING_DATA})]
    if kind in (*schemas.KINDS, *schemas.FILE_KINDS):
        own_schema = schemas.schema(kind)
        forms.append(DescribedForm(kind, own_schema["properties"]["apiVersion"]["description"], own_schema))
    return [_with_fields(form, {"apiVersion": {"type": "string", "description": form.api_version}}) for form in forms]


def fields_of(part: Schema) -> dict[str, Schema]:
    """Returns the fields of an object, or of a list's items."""
    fields: dict[str, Schema] = _object(part).get("properties", {})
    return fields


def required_in(part: Schema) -> set[str]:
    return set(_object(part).get("required", ()))


def type_name(part: Schema) -> str:
    """Returns a field's type as kubectl writes it, such as ``[]string``."""
    kind: str | list[str] = part.get("type", "object")
    if isinstance(kind, list):
        return " or ".join(kind)
    if kind == "array":
        return f"[]{type_name(part.get('items', {}))}"
    values = part.get("additionalProperties")
    if kind == "object" and isinstance(values, dict) and "properties" not in part:
        return f"map of {type_name(values)}"
    return kind


def value_sentences(part: Schema) -> Iterator[str]:
    """Yields sentences on the values that a field can have."""
    if "enum" in part:
        yield f"One of {', '.join(map(str, part['enum']))}."
    if "minimum" in part and "maximum" in part:
        yield f"From {part['minimum']} to {part['maximum']}."
    if (default := part.get("default")) not in (None, {}, ""):
        yield f"Default: {str(default).lower() if isinstance(default, bool) else default}."


def _object(part: Schema) -> Schema:
    items: Schema = part.get("items", part) if part.get("type") == "array" else part
    return items


def _with_fields(form: DescribedForm, fields: dict[str, Schema]) -> DescribedForm:
    return form._replace(schema=form.schema | {"properties": form.schema["properties"] | fields})


def _role_form(kind: str) -> DescribedForm:
    role = schemas.definition(f"roles.json#/$defs/{kind}")
    head = {
        "apiVersion": {"type": "string", "description": ROLES_VERSION},
        "kind": {"type": "string", "description": kind},
        "metadata": schemas.schema("Secret")["properties"]["metadata"],
    }
    return DescribedForm(kind, ROLES_VERSION, role | {"properties": head | role["properties"]})
