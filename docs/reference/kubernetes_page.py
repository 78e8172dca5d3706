"""Makes the tables of kubernetes-fields.md from the fates of fields, labels and annotations."""

import json
from collections.abc import Iterable

from veil.manifest.fates.fields import FATES, Fate, Treatment, always
from veil.manifest.fates.metadata import FINALIZERS, NAMES


def tables() -> dict[str, list[list[str]]]:
    """Returns each table by its heading."""
    named = [*((f"`{key}`", fate) for key, fate in FATES.items())]
    named += [(f"`{name}` of a {one.of}", one.fate) for one in NAMES for name in one.names]
    ignored = [(name, fate) for name, fate in named if fate.treatment is Treatment.IGNORED]
    refused = [(name, fate) for name, fate in named if fate.treatment is not Treatment.IGNORED]
    return {
        "Accepted without effect": [["field, label or annotation", "why", "no warning for"], *_rows(ignored)],
        "Refused": [["field, label or annotation", "why, and what to do", "accepted values"], *_rows(refused)],
        "Finalizers": [
            ["kind", "finalizers"],
            *([kind, ", ".join(f"`{one}`" for one in names)] for kind, names in FINALIZERS.items()),
        ],
    }


def _rows(named: Iterable[tuple[str, Fate]]) -> list[list[str]]:
    """Names with the same fate share a row."""
    rows: dict[tuple[str, str], list[str]] = {}
    for name, fate in named:
        rows.setdefault((fate.why.replace("{", "`{", 1).replace("}}", "}}`"), _usual(fate)), []).append(name)
    return [[", ".join(names), *said] for said, names in rows.items()]


def _usual(fate: Fate) -> str:
    if callable(fate.usual):
        return "any value" if fate.usual is always else "some values"
    return ", ".join(f"`{json.dumps(value)}`" for value in fate.usual) or "–"
