"""Finds which objects a kustomization means: by the name in a merge patch, or by the patterns of a target."""

import re
from collections.abc import Callable, Sequence
from typing import Any

from veil.base.types import metadata_of
from veil.errors import InvalidInput
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.build.problems import invalid
from veil.model.kube_rules.selectors import by_labels
from veil.model.manifest.schemas import DEFAULT_NAMESPACE
from veil.model.manifest.values.located import Located, Path
from veil.model.wire.names import LONG_NAME_MAX_CHARS

REPEATS_MAX = 3
"""How many groups and signs of repetition one pattern has at most: that bounds how long a match takes."""

NAME_MAX_CHARS = LONG_NAME_MAX_CHARS
"""Longer names are no valid ones, and fit no pattern."""

_PATTERN = re.compile(r"(?:[A-Za-z0-9_./-]|\\[.\-]|\[[A-Za-z0-9_.-]+\]|[|^$()]|(?<![|^$(])[*+?](?![*+?]))*\Z")
_REPEATS = re.compile(r"(?<!\\)[(*+?]")


def targeted(objects: Sequence[BuiltObject], located: Located, path: Path) -> list[BuiltObject]:
    """Returns the objects that the target at ``path`` of a kustomization means. Raises ManifestInvalid."""
    target: dict[str, Any] = located.value
    for step in path:
        target = target[step]  # type: ignore[index]
    tests = []
    for key, wanted in target.items():
        try:
            tests.append(_TESTS[key](wanted))
        except InvalidInput as error:
            raise invalid(located, (*path, key), error.message) from error
    return [obj for obj in objects if all(test(obj) for test in tests)]


def merge_patch_targets(objects: Sequence[BuiltObject], patch: dict[str, Any]) -> list[BuiltObject]:
    """Returns the objects that a merge patch names by kind and name, and by namespace if it has one.

    A name that an object has now means only that object, even if another had it before.
    """
    metadata = metadata_of(patch)
    matches = [
        obj
        for obj in objects
        if obj.kind == patch["kind"]
        and metadata["name"] in (obj.name, *obj.names)
        and metadata.get("namespace", _namespace(obj)) == _namespace(obj)
    ]
    return [obj for obj in matches if obj.name == metadata["name"]] or matches


def _namespace(obj: BuiltObject) -> str:
    return str(obj.value["metadata"].get("namespace", DEFAULT_NAMESPACE))


Test = Callable[[BuiltObject], bool]


def _matcher(text: str) -> Callable[[str], bool]:
    """Returns a test of whether a whole name fits a pattern. Empty fits all. Raises InvalidInput."""
    if not text:
        return lambda name: True
    repeats = len(_REPEATS.findall(text))
    if not _PATTERN.match(text) or ")*" in text or ")+" in text or ")?" in text or repeats > REPEATS_MAX:
        raise InvalidInput(
            f"{text} is not a supported pattern: use letters, digits, ., [abc], | and at most REPEATS_MAX={REPEATS_MAX} of "
            "groups, "
            "*, + and ?, none of them behind a group"
        )
    try:
        pattern = re.compile(f"(?:{text})")
    except re.error as error:
        raise InvalidInput(f"{text} is not a valid pattern: {error}") from error
    return lambda name: len(name) <= NAME_MAX_CHARS and pattern.fullmatch(name) is not None


def _by_name(text: str) -> Test:
    fits = _matcher(text)
    return lambda obj: any(fits(name) for name in (obj.name, *obj.names))


def _field_test(text: str, field_of: Callable[[BuiltObject], str]) -> Test:
    fits = _matcher(text)
    return lambda obj: fits(field_of(obj))


def _by_notes(text: str, part: str) -> Test:
    fits = by_labels(text)
    return lambda obj: fits(obj.value["metadata"].get(part) or {})


_TESTS: dict[str, Callable[[str], Test]] = {
    "group": lambda text: _field_test(text, lambda obj: str(obj.value["apiVersion"]).rpartition("/")[0]),
    "version": lambda text: _field_test(text, lambda obj: str(obj.value["apiVersion"]).rpartition("/")[2]),
    "kind": lambda text: _field_test(text, lambda obj: obj.kind),
    "name": _by_name,
    "namespace": lambda text: _field_test(text, _namespace),
    "labelSelector": lambda text: _by_notes(text, "labels"),
    "annotationSelector": lambda text: _by_notes(text, "annotations"),
}
