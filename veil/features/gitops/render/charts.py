"""Gathers the files of a chart, with the dependencies that `helm dependency build` would fetch."""

import io
import re
from collections.abc import Iterator
from posixpath import join

import msgspec
import yaml
from dulwich.ignore import IgnoreFilter, read_ignore_patterns

from veil.errors import InvalidInput
from veil.features.gitops.build.files import CommitFiles, below
from veil.features.gitops.build.objects import CHART
from veil.features.gitops.build.tree import EntryKind
from veil.features.gitops.render.archives import unpacked
from veil.features.gitops.render.ports import OtherServers
from veil.model.manifest.fates.sops import ciphertexts
from veil.model.manifest.fates.verdicts import UNOPENED
from veil.model.manifest.values.versions import VersionRange, version_of

ChartFiles = dict[str, bytes]
"""Holds a chart's files by their paths in it."""

_REMOTE_PART = re.compile(rb'"\$ref"\s*:\s*"[^#]')


class _Dependency(msgspec.Struct):
    name: str
    version: str = ""
    repository: str = ""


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
    locked = {(entry.name, entry.repository): entry.version for entry in _dependencies(chart, "Chart.lock", "requirements.lock")}
    for entry in _dependencies(chart, CHART, "requirements.yaml"):
        if not entry.repository or any(re.match(rf"charts/{re.escape(entry.name)}(/|-v?\d.*\.tgz$)", name) for name in chart):
            continue
        if entry.repository.startswith("file://"):
            inner = chart_in(files, below(folder, entry.repository.removeprefix("file://")), servers, (*above, folder))
        else:
            version = _version(entry.version, locked.get((entry.name, entry.repository), ""))
            inner = chart_of(servers.chart(entry.repository, entry.name, version, {}))
        chart |= {f"charts/{entry.name}/{name}": content for name, content in inner.items()}
    return chart


def _version(wanted: str, locked: str) -> str:
    """Returns the locked version, or ``wanted`` if the lock is missing or outside that range."""
    version = version_of(locked)
    return locked if version and version in VersionRange(wanted or "*") else wanted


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
            document = yaml.load(chart.get(name, b""), yaml.BaseLoader) or {}  # noqa: S506 - it makes only texts: 1.10 stays
            yield from msgspec.convert(document.get("dependencies") or [], list[_Dependency])
        except (yaml.YAMLError, msgspec.ValidationError, AttributeError) as error:
            raise InvalidInput(f"the dependencies in {name} cannot be read: {error}") from None
