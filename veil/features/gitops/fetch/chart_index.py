"""Finds a version of a chart in a repository's index.yaml, or among a registry's tags. Pure.

An index can have tens of megabytes. So it is read as a stream, and only one chart's entries are kept.
"""

from collections.abc import Collection, Iterator

import yaml

from veil.errors import InvalidInput
from veil.model.manifest.parse import DEPTH_MAX, LOADER
from veil.model.manifest.values.versions import VersionRange, version_of


def newest(names: Collection[str], wanted: str) -> str:
    """Returns the highest version in the range ``wanted``. Raises InvalidInput."""
    if wanted in names:
        return wanted
    allowed = VersionRange(wanted or "*")
    versions = sorted((version, name) for name in names if (version := version_of(name.replace("_", "+"))))
    if fitting := [name for version, name in versions if version in allowed]:
        return fitting[-1]
    detail = f"the newest is {versions[-1][1]}" if versions else "it has none of that name"
    raise InvalidInput(f"no version in the range {allowed}; {detail}", hint="correct the chart's name or version")


def entries_of(index: bytes, chart: str) -> dict[str, dict[str, str]]:
    """Returns the ``digest`` and the first of the ``urls`` of each version. Raises InvalidInput."""
    entries: dict[str, dict[str, str]] = {}
    try:
        for path, text in _scalars(index):
            if path[:2] == ["entries", chart] and path[3:] in (["version"], ["digest"], ["urls", "0"]):
                entries.setdefault(path[2], {})[path[3]] = text
    except yaml.YAMLError:
        raise InvalidInput("its index.yaml is not YAML", hint="check the address of the chart repository") from None
    return {entry["version"]: entry for entry in entries.values() if {"version", "urls"} <= entry.keys()}


def _scalars(text: bytes) -> Iterator[tuple[list[str], str]]:
    events = yaml.parse(text, Loader=LOADER)

    def below(event: yaml.Event, path: list[str]) -> Iterator[tuple[list[str], str]]:
        if len(path) > DEPTH_MAX:
            raise yaml.YAMLError
        if isinstance(event, yaml.ScalarEvent):
            yield path, event.value
        for number, inner in enumerate(events) if isinstance(event, yaml.CollectionStartEvent) else ():
            if isinstance(inner, yaml.CollectionEndEvent):
                return
            if isinstance(event, yaml.MappingStartEvent):
                yield from below(next(events), [*path, getattr(inner, "value", "")])
            else:
                yield from below(inner, [*path, str(number)])

    for event in events:
        yield from below(event, [])
