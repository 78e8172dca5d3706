"""Implements `veil explain`: the fields of a kind, from the schemas that validation uses. Needs no node."""

from collections.abc import Iterator
from typing import Any

import click

from veil.errors import ConfigInvalid, did_you_mean

WIDTH = 100


@click.command()
@click.argument("path", metavar="KIND[.FIELD]...")
@click.option("--recursive", is_flag=True, help="show nested fields too")
def explain(path: str, recursive: bool) -> None:
    """Show the fields of a kind, e.g. `veil explain workload.spec.template`."""
    from veil.client.kinds import find
    from veil.manifest.fates.describing import unhonoured_below
    from veil.manifest.kubernetes.forms import FORMS
    from veil.manifest.schemas import FILE_KINDS, KINDS, schema

    word, *fields = path.split(".")
    kind = next((name for name in FILE_KINDS if name.lower() == word.lower()), None) or find(word).kind
    others = {form.kind: form.schema for form in FORMS if form.kind not in KINDS}
    if kind not in (*KINDS, *others, *FILE_KINDS):
        raise ConfigInvalid(f"{kind} has no schema", hint=f"kinds with one: {', '.join((*KINDS, *others))}")
    whole = part = others[kind]() if kind in others else schema(kind)
    fate = ""
    for index, field in enumerate(fields):
        known = _properties(part)
        fate = unhonoured_below(kind, fields[:index], known).get(field, "")
        if field not in known and not fate:
            where = ".".join([word, *fields[:index]])
            raise ConfigInvalid(
                f"{where} has no field {field!r}", hint=f"{did_you_mean(field, known)}it has: {', '.join(known) or 'none'}"
            )
        part = known.get(field, {})
    click.echo(f"{click.style('KIND:', bold=True)}     {kind}")
    click.echo(f"{click.style('VERSION:', bold=True)}  {whole['properties']['apiVersion']['description']}")
    if fields:
        click.echo(f"{click.style('FIELD:', bold=True)}    {'.'.join(fields)} {_type(part) if part else ''}".rstrip())
    paragraphs = filter(None, (part.get("description"), " ".join(_values(part)), fate))
    click.secho("\nDESCRIPTION:", bold=True)
    click.echo(_wrapped("\n\n".join(paragraphs), "  "))
    if known := _properties(part):
        click.echo(f"\n{click.style('FIELDS:', bold=True)}")
        _print_fields(part, path, "  ", recursive)
    _print_unhonoured(unhonoured_below(kind, fields, known))


def _print_unhonoured(fates: dict[str, str]) -> None:
    if fates:
        click.secho("\nUNLIKE IN KUBERNETES:", bold=True)
    for name, fate in fates.items():
        click.echo(f"  {click.style(name, bold=True)}\n{_wrapped(fate, '    ')}\n")


def _print_fields(part: dict[str, Any], path: str, indent: str, recursive: bool) -> None:
    required = set(_object(part).get("required", ()))
    for name, below in _properties(part).items():
        needed = click.style(" -required-", fg="yellow") if name in required else ""
        click.echo(f"{indent}{click.style(name, bold=True)} {_type(below)}{needed}")
        if not recursive:
            click.echo(_wrapped(_details(below, f"{path}.{name}"), indent + "  ") + "\n")
        else:
            _print_fields(below, f"{path}.{name}", indent + "  ", recursive)


def _details(part: dict[str, Any], path: str) -> str:
    """Returns a field's entry in its parent's list. A description's further paragraphs have corner cases, and are left out."""
    summary, _, corner_cases = part.get("description", "").partition("\n\n")
    more = f"`veil explain {path}` says more." if corner_cases else ""
    return " ".join(filter(None, (summary, *_values(part), more)))


def _values(part: dict[str, Any]) -> Iterator[str]:
    """Yields sentences on the values that a field can have."""
    if "enum" in part:
        yield f"One of {', '.join(map(str, part['enum']))}."
    if "minimum" in part and "maximum" in part:
        yield f"From {part['minimum']} to {part['maximum']}."
    if (default := part.get("default")) not in (None, {}, ""):
        yield f"Default: {str(default).lower() if isinstance(default, bool) else default}."


def _object(part: dict[str, Any]) -> dict[str, Any]:
    """Returns the object schema itself, or that of a list's items."""
    items: dict[str, Any] = part.get("items", part) if part.get("type") == "array" else part
    return items


def _properties(part: dict[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] = _object(part).get("properties", {})
    return found


def _type(part: dict[str, Any]) -> str:
    kind = part.get("type", "object")
    if isinstance(kind, list):
        return f"<{' or '.join(kind)}>"
    if kind == "array":
        return f"<[]{_type(part.get('items', {})).strip('<>')}>"
    values = part.get("additionalProperties")
    if kind == "object" and isinstance(values, dict) and "properties" not in part:
        return f"<map of {_type(values).strip('<>')}>"
    return f"<{kind}>"


def _wrapped(text: str, indent: str) -> str:
    return click.formatting.wrap_text(text, WIDTH, indent, indent, preserve_paragraphs=True)
