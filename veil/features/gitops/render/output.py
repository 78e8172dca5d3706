"""Reads what kustomize and helm print, and finds the file that each object comes from."""

import re
import time
from collections.abc import Callable, Iterable
from dataclasses import replace

from veil.errors import InvalidInput, LimitExceeded, ManifestInvalid
from veil.features.gitops.build.objects import OBJECTS_MAX
from veil.features.gitops.build.origins import BuiltObject
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.parse import documents

_SEPARATOR = re.compile(rb"^---[ \t]*$", re.MULTILINE)
_TEMPLATE = re.compile(rb"^# Source: [^/\n]*/(.*)$", re.MULTILINE)
_CLOCK = re.compile(rb"\{\{[^{}]*\bnow\b")


def objects_in(printed: bytes, file: str) -> list[BuiltObject]:
    """Returns the objects in a program's output.

    They have no line numbers, because those would count the output's lines and not a file's. An object's file is ``file``,
    followed by the template that helm names in a ``# Source:`` comment.
    """
    objects = []
    template = ""
    for text in _SEPARATOR.split(printed):
        if source := _TEMPLATE.search(text):
            template = source[1].decode(errors="replace")
        try:
            for document in documents(text, file + template):
                objects += [replace(BuiltObject.of(located), lines={}) for located in document.listed()]
        except ManifestInvalid as invalid:
            raise ManifestInvalid([error._replace(line=0) for error in invalid.errors]) from None
        if len(objects) > OBJECTS_MAX:
            raise LimitExceeded(f"there are more than OBJECTS_MAX={OBJECTS_MAX} objects: split the source")
    return objects


def rendered_twice(render: Callable[[], list[BuiltObject]], templates: Iterable[bytes]) -> list[BuiltObject]:
    """Renders a chart twice to find its random values, and returns the objects of the first result.

    Each result is called a *draw*. An object that differs in the second draw has that value as its ``twin``, for
    :mod:`veil.features.gitops.build.random_values`.
    """
    first = render()
    if any(map(_CLOCK.search, templates)):
        time.sleep(1 - time.time() % 1)  # until the next second, or a time stamp would pass for a constant
    second = render()
    if len(first) != len(second):
        raise InvalidInput("the chart gives other objects each time: set the values that it leaves to chance")
    stable_names = set(map(_name_of, first)) & set(map(_name_of, second))

    def pairing_key(obj: BuiltObject) -> str:
        """Returns the key that pairs the objects of both draws.

        A template that loops over a map's `keys` has another order each time. Random names are paired in their order.
        """
        return _name_of(obj) if _name_of(obj) in stable_names else ""

    objects = []
    for obj, twin in zip(sorted(first, key=pairing_key), sorted(second, key=pairing_key), strict=True):
        objects.append(obj if obj.value == twin.value else replace(obj, twin=twin.value))
    return objects


def _name_of(obj: BuiltObject) -> str:
    return str([dig(obj.value, path) for path in (["kind"], ["metadata", "namespace"], ["metadata", "name"])])
