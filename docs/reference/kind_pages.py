"""Makes a page for each kind, with a heading for each field, from what `veil explain` shows.

Kinds share most fields, such as those of a container. So an object that is mostly like an earlier one links there, and has only
the fields that differ.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from docs.reference.markdown import MADE, anchor, prose, table
from veil.cli.objects.described_kinds import DescribedForm, fields_of, forms_of, kinds, required_in, type_name, value_sentences
from veil.model.manifest.fates.describing import unhonoured_below
from veil.model.manifest.schemas import Schema

MANIFESTS = Path(__file__).parents[2] / "manifests"

EXAMPLES = {
    "CronJob": "cronjob",
    "Deployment": "service",
    "GitSource": "gitsource",
    "HorizontalPodAutoscaler": "autoscaler",
    "Ingress": "ingress",
    "KeyPlan": "keys/standard",
    "Namespace": "namespace",
    "NetworkPolicy": "networkpolicy",
    "Service": "service",
    "TaskPool": "taskpool",
    "Workload": "hello",
}
"""A kind's page begins with this file of manifests/."""

FIRST = ("Pod", "Deployment", "Job", "Workload")
"""Other pages link to the fields of these."""

SHARED_MIN = 3
"""An object links to an earlier one with which it shares at least so many fields, and most of its own."""

HEAD_FIELDS = ("apiVersion", "kind")


class Place(NamedTuple):
    """Names an object's heading. ``prefix`` tells the forms of one kind apart."""

    kind: str
    prefix: str
    path: tuple[str, ...]

    @property
    def heading(self) -> str:
        return self.prefix + ".".join(self.path)

    def link_from(self, kind: str) -> str:
        page, whose = ("", "") if kind == self.kind else (f"{self.kind.lower()}.md", f" of a {self.kind}")
        return f"[`{'.'.join(self.path)}`{whose}]({page}#{anchor(self.heading)})"


@dataclass(frozen=True)
class Field:
    """Holds all that a page says of a field, and of those below it."""

    facts: str
    description: str
    below: dict[str, Field]


def pages() -> dict[str, str]:
    """Returns the pages and their index, by their paths from docs/reference."""
    written: dict[Place, dict[str, Field]] = {}
    made = {f"kinds/{kind.lower()}.md": _page(kind, written) for kind in dict.fromkeys((*FIRST, *kinds()))}
    return made | {"kinds/README.md": _index()}


def _index() -> str:
    rows = [["kind", "apiVersion", "what it is"]]
    for kind in kinds():
        forms = forms_of(kind)
        summary = forms[0].schema.get("description", "").partition("\n\n")[0].partition(". ")[0].removesuffix(".")
        rows.append([f"[{kind}]({kind.lower()}.md)", ", ".join(f"`{form.api_version}`" for form in forms), _prose(summary)])
    return f"# Kinds\n\n{MADE} `veil explain KIND.FIELD` shows the same.\n\n{table(rows)}"


def _page(kind: str, written: dict[Place, dict[str, Field]]) -> str:
    first, *others = forms_of(kind)
    fields = _top_fields(first)
    alike = [form for form in others if _top_fields(form) == fields]
    versions = " or ".join(f"`{form.api_version}`" for form in (first, *alike))
    parts = [f"# {kind}", _prose(first.schema.get("description", "")), f"Its `apiVersion` is {versions}. {MADE}"]
    if kind in EXAMPLES:
        parts.append(f"```yaml\n{(MANIFESTS / f'{EXAMPLES[kind]}.yaml').read_text()}```")
    parts += _sections(Place(kind, "", ()), fields, written)
    for form in others:
        if form not in alike:
            parts += [
                f"## In {form.api_version}",
                *_sections(Place(kind, f"{form.api_version} ", ()), _top_fields(form), written),
            ]
    return "\n\n".join(filter(None, parts)) + "\n"


def _top_fields(form: DescribedForm) -> dict[str, Field]:
    return {name: field for name, field in _fields(form.kind, (), form.schema).items() if name not in HEAD_FIELDS}


def _fields(kind: str, path: tuple[str, ...], part: Schema) -> dict[str, Field]:
    """Returns an object's own fields, and then those that only Kubernetes has."""
    known, required = fields_of(part), required_in(part)
    fates = unhonoured_below(kind, path, known) if known else {}
    fields = {}
    for name, below in known.items():
        facts = " ".join((f"`{type_name(below)}`{', required' * (name in required)}.", *map(_prose, value_sentences(below))))
        description = "\n\n".join(filter(None, (below.get("description"), fates.get(name))))
        fields[name] = Field(facts, _prose(description), _fields(kind, (*path, name), below))
    return fields | {name: Field("", _prose(fate), {}) for name, fate in fates.items() if name not in known}


def _sections(place: Place, fields: dict[str, Field], written: dict[Place, dict[str, Field]]) -> Iterator[str]:
    """Yields the paragraphs below an object's heading, and notes the object in ``written``."""
    model = _most_alike(fields, written) if place.path else None
    differing = {name: field for name, field in fields.items() if model is None or written[model].get(name) != field}
    if model is not None:
        lacking = ", ".join(f"`{name}`" for name in written[model] if name not in fields)
        exceptions = f", without {lacking}" * bool(lacking) + ". These differ" * bool(differing)
        yield f"It has the fields of {model.link_from(place.kind)}{exceptions}{':' if differing else '.'}"
    elif place.path:
        written[place] = fields
    for name, field in differing.items():
        below = place._replace(path=(*place.path, name))
        level = "##" if len(below.path) <= 2 and not place.prefix else "###"
        yield from (f"{level} {below.heading}", f"{field.facts} {field.description}".strip())
        yield from _sections(below, field.below, written)


def _most_alike(fields: dict[str, Field], written: dict[Place, dict[str, Field]]) -> Place | None:
    shared = {place: sum(earlier.get(name) == field for name, field in fields.items()) for place, earlier in written.items()}
    best = max(shared, key=shared.__getitem__, default=None)
    return best if best is not None and shared[best] >= max(SHARED_MIN, len(fields) / 2) else None


def _prose(text: str) -> str:
    return prose(text, to_docs="../..")
