"""Gathers the files of a chart, with the dependencies that `helm dependency build` would fetch."""

import io
import re
from collections.abc import Iterator
from posixpath import join
from typing import Any, NamedTuple

import msgspec
import yaml
from dulwich.ignore import IgnoreFilter, read_ignore_patterns

from veil.errors import InvalidInput
from veil.features.gitops.build.files import CommitFiles, below
from veil.features.gitops.build.objects import CHART
from veil.features.gitops.build.tree import EntryKind
from veil.features.gitops.render.archives import unpacked
from veil.features.gitops.render.chart_versions import ChartRange, chart_version, is_exact
from veil.features.gitops.render.ports import INTERVAL_DEFAULT_S, OtherServers
from veil.model.manifest.fates.sops import ciphertexts
from veil.model.manifest.fates.verdicts import UNOPENED

ChartFiles = dict[str, bytes]
"""Holds a chart's files by their paths in it."""

_REMOTE_PART = re.compile(rb'"\$ref"\s*:\s*"[^#]')
_SUBCHART = re.compile(r"(charts/[^_./][^/]*)(?:/Chart\.yaml|(?<=\.tgz))")


class _Dependency(msgspec.Struct):
    name: str
    version: str = ""
    repository: str = ""
    alias: str = ""

    @property
    def allowed(self) -> ChartRange | None:
        """Returns its range. Without a valid one, `helm template` goes by the name alone."""
        try:
            return ChartRange(self.version) if self.version else None
        except InvalidInput:
            return None


class _Subchart(NamedTuple):
    name: str
    version: str
    place: str
    """Names its archive or folder in the chart."""

    def fits(self, entry: _Dependency) -> bool:
        return self.name == entry.name and (entry.allowed is None or self.version in entry.allowed)

    def is_copy_for(self, entry: _Dependency) -> bool:
        """True if it lies where helm would put that dependency, in whichever version."""
        return self.name == entry.name and bool(re.fullmatch(rf"charts/{re.escape(entry.name)}(-v?\d.*\.tgz)?", self.place))


def without_remote_schemas(chart: ChartFiles) -> ChartFiles:
    """Returns the chart without the schemas of values that helm could only read with a network. They change no object."""
    return {path: text for path, text in chart.items() if not (path.endswith("values.schema.json") and _REMOTE_PART.search(text))}


def chart_of(archive: bytes) -> ChartFiles:
    """Returns the chart in what `helm package` has made. Raises InvalidInput."""
    return {path.partition("/")[2]: content for path, content in unpacked(archive).items() if "/" in path}


def chart_in(files: CommitFiles, path: str, servers: OtherServers, above: tuple[str, ...] = ()) -> ChartFiles:
    """Returns the chart in a folder or archive of a commit. Raises InvalidInput, NotFound."""
    folder, kind = files.find(path)
    if kind is EntryKind.FILE:
        return chart_of(files.raw(folder))
    if CHART not in files.folder(folder) or folder in above:
        raise InvalidInput(f"{path or 'the root'} has no {CHART}, or depends on itself: name the folder of a chart")
    patterns = files.raw(join(folder, ".helmignore")) if ".helmignore" in files.folder(folder) else b""
    chart = dict(_files_below(files, (folder,), "", IgnoreFilter([b".git", *read_ignore_patterns(io.BytesIO(patterns))])))
    if "values.yaml" in chart:
        chart["values.yaml"] = files.text(join(folder, "values.yaml"))
        if any(ciphertexts(chart["values.yaml"].decode(errors="replace"))):
            raise InvalidInput(f"{join(folder, 'values.yaml')} {UNOPENED}")
    entries = list(_dependencies(chart, CHART, "requirements.yaml"))
    committed = _subcharts(chart) if entries else []
    subcharts = list(committed)
    for entry in entries:
        if not entry.repository:
            continue
        locked = _locked(entry, chart)
        if versions := [subchart.version for subchart in committed if subchart.fits(entry)]:
            if locked and locked not in versions:
                servers.warnings.append(f"charts/ has {entry.name} {versions[0]}, which counts, and the lock has {locked}")
            continue
        if _is_sole(entry, entries) and any(subchart.is_copy_for(entry) for subchart in committed):
            continue
        if entry.repository.startswith("file://"):
            inner = chart_in(files, below(folder, entry.repository.removeprefix("file://")), servers, (*above, folder))
        else:
            inner = chart_of(servers.chart(entry.repository, entry.name, locked or _range(entry), {}, INTERVAL_DEFAULT_S))
        place = f"charts/{entry.name}"
        while any(subchart.place == place for subchart in subcharts):
            place += "-"  # helm reads a subchart's name from its Chart.yaml
        added = _subchart(inner, place)
        if not any((added.name, added.version) == (subchart.name, subchart.version) for subchart in subcharts):
            subcharts.append(added)
            chart |= {f"{place}/{name}": content for name, content in inner.items()}
    return _with_matches(chart, entries, subcharts, servers.warnings)


def _is_sole(entry: _Dependency, entries: list[_Dependency]) -> bool:
    return sum(other.name == entry.name for other in entries) == 1


def _locked(entry: _Dependency, chart: ChartFiles) -> str:
    """Returns the locked version; empty if the lock is missing or outside the entry's range."""
    for locked in _dependencies(chart, "Chart.lock", "requirements.lock"):
        if locked.repository == entry.repository and _Subchart(locked.name, locked.version, "").fits(entry):
            return locked.version
    return ""


def _range(entry: _Dependency) -> str:
    """Returns what to ask for. In a dependency 1.10 means 1.10.x, even if the index has a version of that very name."""
    is_partial = chart_version(entry.version) and not is_exact(entry.version)
    return f"={entry.version}" if is_partial and not entry.repository.startswith("oci://") else entry.version


def _with_matches(chart: ChartFiles, entries: list[_Dependency], subcharts: list[_Subchart], warnings: list[str]) -> ChartFiles:
    """Returns the chart without outdated copies of a subchart that several dependencies name.

    Raises InvalidInput where helm would lose one of their aliases, or choose by chance.
    """
    for entry in entries:
        named = [subchart for subchart in subcharts if subchart.name == entry.name]
        fitting = sorted({subchart.version for subchart in named if subchart.fits(entry)})
        subject = f"the dependency {entry.alias or entry.name} {entry.version}".strip()
        if len(fitting) > 1:
            raise InvalidInput(f"{subject} fits {' and '.join(fitting)}, and helm takes either: narrow its range")
        if named and not fitting:
            message = f"{subject} does not fit the version {named[0].version} of its chart: correct one of them"
            if len(named) > 1 or (entry.alias and not _is_sole(entry, entries)):
                raise InvalidInput(message)
            warnings.append(f"{message}, or helm ignores its alias" if entry.alias else message)
        elif entry.alias and entry.allowed is None:
            warnings.append(f"{subject} has no range of versions, so helm ignores its alias: give it one")
    for subchart in subcharts:
        naming = [entry for entry in entries if entry.name == subchart.name]
        if any(map(subchart.fits, naming)) or not any(other.fits(entry) for other in subcharts for entry in naming):
            continue
        if len(naming) == 1:
            warnings.append(f"helm renders {subchart.place} too, though no dependency names its version {subchart.version}")
        else:
            warnings.append(f"{subchart.place} is left out, since no dependency names its version {subchart.version}: remove it")
            chart = {path: content for path, content in chart.items() if not f"{path}/".startswith(f"{subchart.place}/")}
    return chart


def _subcharts(chart: ChartFiles) -> list[_Subchart]:
    """Returns the charts that helm finds in ``charts/``."""
    subcharts = []
    for path, content in chart.items():
        if match := _SUBCHART.fullmatch(path):
            subcharts.append(_subchart(chart_of(content) if path.endswith(".tgz") else {CHART: content}, match[1]))
    return subcharts


def _subchart(files: ChartFiles, place: str) -> _Subchart:
    fields = _fields(files, CHART)
    return _Subchart(str(fields.get("name", "")), str(fields.get("version", "")), place)


def _files_below(files: CommitFiles, way: tuple[str, ...], inside: str, ignored: IgnoreFilter) -> Iterator[tuple[str, bytes]]:
    files.count(way[-1])
    for name, listed_as in files.folder(way[-1]).items():
        path = join(inside, name)
        if ignored.is_ignored(path) or (listed_as is not EntryKind.FILE and ignored.is_ignored(f"{path}/")):
            continue
        real, kind = files.find(join(way[-1], name))
        if kind is EntryKind.FILE:
            yield path, files.raw(real)
        elif real not in way:
            yield from _files_below(files, (*way, real), path, ignored)


def _dependencies(chart: ChartFiles, *names: str) -> Iterator[_Dependency]:
    for name in names:
        try:
            yield from msgspec.convert(_fields(chart, name).get("dependencies") or [], list[_Dependency])
        except msgspec.ValidationError as error:
            raise InvalidInput(f"the dependencies in {name} cannot be read: {error}") from None


def _fields(chart: ChartFiles, name: str) -> dict[str, Any]:
    try:
        document = yaml.load(chart.get(name, b""), yaml.BaseLoader) or {}  # noqa: S506 - it makes only texts: 1.10 stays
        return msgspec.convert(document, dict[str, Any])
    except (yaml.YAMLError, msgspec.ValidationError) as error:
        raise InvalidInput(f"{name} cannot be read: {error}") from None
