"""Finds a version of a chart in a repository's index.yaml, or among a registry's tags. Pure.

An index can have tens of megabytes. So it is read as a stream, and only the address and digest of each version are kept.
"""

from collections.abc import Collection
from typing import Any, NamedTuple
from urllib.parse import urljoin, urlsplit

import yaml

from veil.errors import InvalidInput
from veil.features.gitops.render.chart_versions import ChartRange, chart_version
from veil.model.manifest.parse import DEPTH_MAX, LOADER
from veil.model.manifest.values.versions import version_of

NAMED_MAX = 3
"""How many skipped versions a warning names."""

_ENTRY_DEPTH = 3
_ENTRY_FIELDS = ("version", "digest", "urls")


class IndexEntry(NamedTuple):
    """Says where one version of a chart is. Each field is empty if the index lacks it."""

    url: str
    digest: str


ChartIndex = dict[str, dict[str, IndexEntry]]
"""Holds the entries by chart and version."""


def newest(names: Collection[str], wanted: str) -> str:
    """Returns the version of the name ``wanted``, or else the highest in that range. Raises InvalidInput."""
    if wanted in names:
        return wanted
    allowed = ChartRange(wanted)
    versions = sorted((version, name) for name in names if (version := chart_version(name)))
    if fitting := [name for _, name in versions if name in allowed]:
        return fitting[-1]
    detail = f"the newest is {versions[-1][1]}" if versions else "it has none of that name"
    raise InvalidInput(f"no version in the range {wanted or '*'}; {detail}", hint="correct the chart's name or version")


def newest_entry(entries: dict[str, IndexEntry], wanted: str) -> tuple[str, str]:
    """Returns what :func:`newest` does, and a warning of entries that cannot be used."""
    usable = {name for name, entry in entries.items() if entry.url and chart_version(name)}
    chosen = newest(usable | (entries.keys() & {wanted}), wanted)
    skipped = entries.keys() - usable if chosen != wanted else ()
    return chosen, _warning(skipped, "without a valid version or an address")


def newest_tag(tags: Collection[str], wanted: str, *, as_helm: bool) -> tuple[str, str]:
    """Returns the highest tag in the range, and a warning of higher ones that are no semantic versions. Raises InvalidInput.

    Helm prefers a tag of the very name ``wanted``. It skips tags with a ``v``, so for it they count only if no other fits.
    """
    names = {tag.replace("_", "+"): tag for tag in tags}
    if as_helm and wanted in names:
        return names[wanted], ""
    allowed = ChartRange(wanted)
    semantic = [name for name in names if version_of(name)]
    plain = [name for name in semantic if name in allowed and not (as_helm and name.startswith("v"))]
    chosen = newest(plain or semantic, wanted)
    version = chart_version(chosen)
    higher = [name for name in names if name in allowed and version and (chart_version(name) or version) > version]
    return names[chosen], _warning(higher, "as tags that are not written like 1.2.3")


def _warning(skipped: Collection[str], why: str) -> str:
    return f"these versions are skipped {why}: {sorted(skipped)[-NAMED_MAX:]}" if skipped else ""


def address_in(repository: str, reference: str) -> str:
    """Returns the address of a repository's file. A relative one on its server gets its query, which may be a signature."""
    if urlsplit(reference).scheme:
        return reference
    base, _, query = repository.partition("?")
    address = urljoin(base.rstrip("/") + "/", reference)
    return f"{address.partition('?')[0]}?{query}" if query and urlsplit(address).netloc == urlsplit(base).netloc else address


def parsed_index(text: bytes) -> ChartIndex:
    """Returns the entries of an index.yaml. Raises InvalidInput."""
    try:
        return {
            chart: {
                str(entry.get("version", "")): IndexEntry(str((entry.get("urls") or [""])[0]), str(entry.get("digest", "")))
                for entry in reversed(entries)  # of two with one version, the first counts
                if isinstance(entry, dict)
            }
            for chart, entries in _pruned(text)["entries"].items()
        }
    except yaml.YAMLError, AttributeError, LookupError, TypeError, ValueError:
        raise InvalidInput("its index.yaml is no index of charts", hint="check the address of the chart repository") from None


def _pruned(text: bytes) -> Any:
    """Returns the first document, with texts for all scalars, and with only the needed fields of each entry."""
    next_event = LOADER(text).get_event
    anchors: dict[str, Any] = {}

    def value_of(event: Any, depth: int) -> Any:
        kind = type(event)
        value: Any
        if kind is yaml.ScalarEvent:
            value = "" if event.value == "null" else event.value
        elif kind is yaml.AliasEvent:
            return anchors[event.anchor]
        elif depth > DEPTH_MAX or not isinstance(event, yaml.CollectionStartEvent):
            raise yaml.YAMLError
        else:
            value = []
            while not isinstance(inner := next_event(), yaml.CollectionEndEvent):
                value.append(value_of(inner, depth + 1))
            if kind is yaml.MappingStartEvent:
                fields = dict(zip(value[::2], value[1::2], strict=True))
                value = dict(fields.pop("<<", {})) | fields
        if event.anchor:
            anchors[event.anchor] = value
        if depth == _ENTRY_DEPTH and kind is yaml.MappingStartEvent:
            return {name: value[name] for name in _ENTRY_FIELDS if name in value}
        return value

    next_event()  # the start of the stream
    next_event()  # the start of the document
    return value_of(next_event(), 0)
