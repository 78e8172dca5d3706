"""Keeps the random values that a chart generates, such as a password or a certificate, the same from sync to sync. Pure.

A chart is rendered twice, and each result is called a *draw*. A field that differs is random, and keeps the value that the stored
object has. So no seed is stored, and every home node comes to the same objects.
"""

import base64
from collections.abc import Mapping
from copy import deepcopy
from typing import Any, Protocol

from veil.base.types import Obj
from veil.errors import FieldError, InvalidInput, RenderFailed
from veil.features.gitops.owner import Identity
from veil.features.gitops.status import display_name
from veil.model.kube_rules.field_paths import Path, fields_of, set_field, value_at
from veil.model.manifest.validation.credentials import masked
from veil.model.manifest.validation.explain import MASK
from veil.model.manifest.withheld import withheld_from

RandomFields = tuple[tuple[Path, Any], ...]

TRACED_MIN_CHARS = 8
"""A random text of this length is also found inside other fields, such as a password in a URL."""


class Drawn(Protocol):
    """Holds a valid object, and the second draw of its random fields."""

    @property
    def obj(self) -> Obj: ...

    @property
    def random(self) -> RandomFields: ...


def with_random_fields(obj: Obj, twin: Obj, revision: str) -> tuple[Obj, RandomFields]:
    """Returns the object and its random fields. Raises InvalidInput.

    A random annotation of pods is a checksum or a stamp, which is to restart them with each upgrade. It becomes the release's
    ``revision``.
    """
    first = fields_of(obj)
    second = fields_of(twin)
    random = []
    if first.keys() != second.keys() or obj["metadata"]["name"] != twin["metadata"]["name"]:
        raise InvalidInput("gets other names each time that the chart is rendered: set them in the values")
    obj = deepcopy(obj)
    for path, value in second.items():
        if value != first[path] and revision and path[-4:-1] == ("template", "metadata", "annotations"):
            set_field(obj, path, revision)
        elif value != first[path]:
            random.append((path, value))
    return obj, tuple(random)


def without_random(obj: Obj, random: RandomFields) -> Obj:
    """Returns what is the same in each draw."""
    rest = deepcopy(obj) if random else obj
    for path, _ in random:
        set_field(rest, path, "")
    return rest


def with_stored_draws(drawn: Mapping[Identity, Drawn], live: Mapping[Identity, Obj]) -> dict[Identity, Obj]:
    """Returns the objects that have random fields, with the values that are in use. Raises RenderFailed.

    A GitSource's credentials stay masked: a chart could copy them into any other field.
    """
    objects = {identity: deepcopy(given.obj) for identity, given in drawn.items() if given.random}
    fields: list[tuple[Any, ...]] = []
    for identity, obj in objects.items():
        if withheld_from(live.get(identity)) & {"spec", "template"}:
            raise RenderFailed(
                [FieldError("", f"this node cannot read {display_name(identity)} yet, whose random values have to stay")],
                hint="start a home node that can read it, or delete the object to get new values",
            )
        stored_obj = masked(live[identity]) if identity in live else None
        for path, second in drawn[identity].random:
            values = value_at(obj, path), second, value_at(stored_obj, path)
            fields.append((obj, path, *(_decoded(value) if _is_encoded(obj, path) else value for value in values)))
    in_use: dict[str, str] = {}
    for obj, path, first, second, stored in sorted(fields, key=lambda field: (len(str(field[2])), field[4] is None)):
        value = _replaced(first, in_use)
        if stored is not None and value != _replaced(second, in_use):  # no shorter field explains its random part
            value = stored
            is_text = all(isinstance(text, str) for text in (first, second, stored))
            if is_text and len(first) >= TRACED_MIN_CHARS and stored != MASK:
                in_use |= {first: stored, second: stored}
        set_field(obj, path, base64.b64encode(value.encode("latin-1")).decode() if _is_encoded(obj, path) else value)
    return objects


def _is_encoded(obj: Obj, path: Path) -> bool:
    return obj["kind"] == "Secret" and path[:2] == ("spec", "data")


def _decoded(text: str | None) -> Any:
    return None if text is None else base64.b64decode(text).decode("latin-1")


def _replaced(value: Any, in_use: Mapping[str, str]) -> Any:
    if isinstance(value, list):
        return [_replaced(item, in_use) for item in value]
    for draw, stored in in_use.items() if isinstance(value, str) else ():
        value = value.replace(draw, stored)
    return value
