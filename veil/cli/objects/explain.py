"""Implements `veil explain`, which shows the fields of a kind from the schemas that validation uses. It needs no node."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from veil.errors import ConfigInvalid, did_you_mean

if TYPE_CHECKING:
    from veil.cli.objects.described_kinds import DescribedForm
    from veil.model.manifest.schemas import Schema

WIDTH = 100


@click.command()
@click.argument("path", metavar="KIND[.FIELD]...")
@click.option("--recursive", is_flag=True, help="show nested fields too")
def explain(path: str, recursive: bool) -> None:
    """Show the fields of a kind, e.g. `veil explain workload.spec.template`.

    A kind of Kubernetes is shown in Kubernetes' form, unless only Veil's own form has the field.
    """
    from veil.cli.objects.described_kinds import fields_of, forms_of, kinds, type_name, value_sentences
    from veil.model.manifest.fates.describing import unhonoured_below

    word, *fields = path.split(".")
    kind = _kind_called(word)
    if not (forms := forms_of(kind)):
        raise ConfigInvalid(f"{kind} has no schema", hint=f"kinds with one: {', '.join(kinds())}")
    form, part, fate = _in_first_form(forms, word, fields)
    click.echo(f"{click.style('KIND:', bold=True)}     {kind}")
    click.echo(f"{click.style('VERSION:', bold=True)}  {form.api_version}")
    if fields:
        click.echo(f"{click.style('FIELD:', bold=True)}    {'.'.join(fields)} {f'<{type_name(part)}>' if part else ''}".rstrip())
    paragraphs = filter(None, (part.get("description"), " ".join(value_sentences(part)), fate))
    click.secho("\nDESCRIPTION:", bold=True)
    click.echo(_wrapped("\n\n".join(paragraphs), "  "))
    if known_fields := fields_of(part):
        click.echo(f"\n{click.style('FIELDS:', bold=True)}")
        _print_fields(part, path, "  ", recursive)
    _print_unhonoured(unhonoured_below(kind, fields, known_fields))


def _kind_called(word: str) -> str:
    """Returns the kind that ``word`` names. Raises ConfigInvalid."""
    from veil.client.kinds import find
    from veil.model.manifest.schemas import FILE_KINDS, ROLE_KINDS

    others = (kind for kind in (*FILE_KINDS, *ROLE_KINDS) if word.lower() in (kind.lower(), f"{kind.lower()}s"))
    return next(others, None) or find(word).kind


def _in_first_form(forms: Sequence[DescribedForm], word: str, fields: Sequence[str]) -> tuple[DescribedForm, Schema, str]:
    """Returns the first form that has the field, with its schema and fate. Raises the ConfigInvalid of the first form."""
    errors = []
    for form in forms:
        try:
            return form, *_field_in(form, word, fields)
        except ConfigInvalid as error:
            errors.append(error)
    raise errors[0]


def _field_in(form: DescribedForm, word: str, fields: Sequence[str]) -> tuple[Schema, str]:
    """Returns a field's schema, and its fate if Veil does not honour it. Raises ConfigInvalid."""
    from veil.cli.objects.described_kinds import fields_of
    from veil.model.manifest.fates.describing import unhonoured_below

    part = form.schema
    fate = ""
    for index, field in enumerate(fields):
        known_fields = fields_of(part)
        fate = unhonoured_below(form.kind, fields[:index], known_fields).get(field, "")
        if field not in known_fields and not fate:
            parent_path = ".".join([word, *fields[:index]])
            raise ConfigInvalid(
                f"{parent_path} has no field {field!r}",
                hint=f"{did_you_mean(field, known_fields)}it has: {', '.join(known_fields) or 'none'}",
            )
        part = known_fields.get(field, {})
    return part, fate


def _print_unhonoured(fates: dict[str, str]) -> None:
    if fates:
        click.secho("\nUNLIKE IN KUBERNETES:", bold=True)
    for name, fate in fates.items():
        click.echo(f"  {click.style(name, bold=True)}\n{_wrapped(fate, '    ')}\n")


def _print_fields(part: Schema, path: str, indent: str, recursive: bool) -> None:
    from veil.cli.objects.described_kinds import fields_of, required_in, type_name, value_sentences

    for name, field_schema in fields_of(part).items():
        required_mark = click.style(" -required-", fg="yellow") if name in required_in(part) else ""
        click.echo(f"{indent}{click.style(name, bold=True)} <{type_name(field_schema)}>{required_mark}")
        if recursive:
            _print_fields(field_schema, f"{path}.{name}", indent + "  ", recursive)
            continue
        summary, _, corner_cases = field_schema.get("description", "").partition("\n\n")
        more = f"`veil explain {path}.{name}` says more." if corner_cases else ""
        click.echo(_wrapped(" ".join(filter(None, (summary, *value_sentences(field_schema), more))), indent + "  ") + "\n")


def _wrapped(text: str, indent: str) -> str:
    return click.formatting.wrap_text(text, WIDTH, indent, indent, preserve_paragraphs=True)
