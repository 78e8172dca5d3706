"""Gathers what a kustomization names, and has `kustomize build` render it.

The program has no network. So Veil fetches remote bases and charts, and points a copy of the kustomization at them. Only named
files are read, since the rest of the repository may be large, or encrypted for others.
"""

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from posixpath import join, relpath
from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.errors import InvalidInput, LimitExceeded, NotFound
from veil.features.gitops.build.files import CommitFiles, below
from veil.features.gitops.build.kustomization import NAMES, kustomization_in
from veil.features.gitops.build.objects import BASES_DEPTH_MAX
from veil.features.gitops.build.origins import BuiltObject, copied
from veil.features.gitops.build.problems import Problems, invalid
from veil.features.gitops.build.tree import EntryKind
from veil.features.gitops.render.charts import chart_in, chart_of, without_remote_schemas
from veil.features.gitops.render.helm import KUBERNETES_VERSION
from veil.features.gitops.render.output import objects_in, rendered_twice
from veil.features.gitops.render.ports import INTERVAL_DEFAULT_S, FileForm, OtherServers
from veil.features.gitops.render.programs import WORK, RenderPrograms
from veil.features.gitops.render.remote_bases import is_remote, remote_base
from veil.features.gitops.render.secrecy import texts_in
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.fates.sops import ciphertexts
from veil.model.manifest.fates.verdicts import UNOPENED
from veil.model.manifest.parse import SUFFIXES, documents
from veil.model.manifest.values.located import Located

_PLUGINS = ("transformers", "generators", "validators")
_INCLUDES = ("resources", "bases", "components", *_PLUGINS)
_VALUES_FILES = ("valuesFile", "additionalValuesFiles")
_GENERATOR_FILES = ("files", "env", "envs")
_NAMING_FILES = (
    *("path", "paths", "patchesStrategicMerge", "configurations", "crds"),
    *_GENERATOR_FILES,
    *_VALUES_FILES,
    "targetFilePath",
)
_HOLDING_FILES = ("patches", "patchesJson6902", "replacements", "openapi", "configMapGenerator", "secretGenerator", "helmCharts")
"""Only inside these do the fields of _NAMING_FILES name files. In a chart's values they mean something else."""

_URL = re.compile(r"(?:([^=/]+)=)?(https?://\S+)")
"""Matches an address, with the key that a generator may give it."""

_ORIGIN = "config.kubernetes.io/origin"
_OWN_KIND = re.compile(rb"apiVersion\W+veil\.dev/")
_COMMIT = "commit"
_BUILD = ("kustomize", "build", "--load-restrictor=LoadRestrictionsNone", f"{WORK}/top")


class _Folder(NamedTuple):
    """Names a folder of a commit whose root the program sees at ``mount``."""

    files: CommitFiles
    mount: str
    path: str

    @property
    def staged(self) -> str:
        return join(self.mount, self.path).rstrip("/")


class KustomizeInput:
    """Collects the files of one run."""

    def __init__(self, servers: OtherServers) -> None:
        self._servers = servers
        self._files: dict[str, bytes] = {}
        self._seen: set[str] = set()
        self._mounts = {_COMMIT: ""}
        """Holds how messages name what is mounted."""
        self._problems = Problems()
        self._has_charts = False
        self._keeps_origins = False
        self.has_own_kinds = False

    def gather(self, files: CommitFiles, folder: str, kustomization: Located) -> None:
        """Adds a folder with this kustomization, and all that it names. Raises ManifestInvalid."""
        top = _Folder(files, _COMMIT, folder)
        self._add(top, kustomization, 0)
        self._keeps_origins = "originAnnotations" in texts_in(kustomization.value.get("buildMetadata"))
        notes = {"originAnnotations", *texts_in(kustomization.value.get("buildMetadata"))}
        field = "components" if kustomization.value.get("kind") == "Component" else "resources"
        self._files[f"top/{NAMES[0]}"] = _as_file({field: [f"../{top.staged}"], "buildMetadata": sorted(notes)})
        self._problems.raise_if_any()

    def rendered(self, programs: RenderPrograms, file: str) -> list[BuiltObject]:
        """Returns the objects. Raises InvalidInput."""
        options = ["--enable-helm", f"--helm-kube-version={KUBERNETES_VERSION}"] if self._has_charts else []

        def render() -> list[BuiltObject]:
            printed = programs.run([*_BUILD, *options], self._files, calls=["helm"] if options else [])
            return [self._at_origin(obj) for obj in objects_in(printed, file)]

        return rendered_twice(render, self._files.values()) if options else render()

    def _at_origin(self, obj: BuiltObject) -> BuiltObject:
        note = dig(obj.value, ["metadata", "annotations", _ORIGIN]) if self._keeps_origins else _pop_annotation(obj, _ORIGIN)
        origin = re.search(r"^(?:path|configuredIn): \.\./([^/]+)/(.*)", note or "", re.MULTILINE)
        return replace(obj, file=self._mounts.get(origin[1], "") + origin[2]) if origin else obj

    def _add(self, folder: _Folder, kustomization: Located, depth: int) -> None:
        if depth > BASES_DEPTH_MAX:
            raise LimitExceeded(f"{folder.path} is more than BASES_DEPTH_MAX={BASES_DEPTH_MAX} kustomizations deep")
        self._seen.add(folder.staged)
        fields = copied(kustomization.value)
        for field, entries in fields.items():
            for index, entry in enumerate(entries) if isinstance(entries, list) else ():
                with self._problems.collected(kustomization, (field, index)):
                    if field in _INCLUDES and isinstance(entry, str):
                        entries[index] = self._included(folder, entry, depth, is_plugin=field in _PLUGINS)
                    elif field == "helmCharts" and isinstance(entry, dict):
                        self._add_chart(folder, entry, str(dig(fields, ["helmGlobals", "chartHome"]) or "charts"))
            with self._problems.collected(kustomization, (field,)):
                self._add_named(folder, {field: entries}, decrypts=field != "configMapGenerator")
                fields[field] = self._fetched(folder, entries, field)
        self._files[join(folder.staged, NAMES[0])] = _as_file(fields)

    def _included(self, folder: _Folder, entry: str, depth: int, *, is_plugin: bool) -> str:
        """Adds what an entry names, and returns the entry by which the program finds it."""
        if "\n" in entry:
            return self._plugins(folder, documents(entry)) or entry
        if is_remote(entry):
            if (text := self._remote_manifests(entry)) is not None:
                plugins = self._plugins(folder, documents(text)) if is_plugin else ""
                return self._add_remote(folder, entry, plugins.encode() or text)
            mount = f"remote-{len(self._mounts)}"
            base = remote_base(entry)
            tree = self._servers.repository(base.url, {"name": base.ref}, {}, INTERVAL_DEFAULT_S)
            target = _Folder(folder.files.beside(tree), mount, below("", base.path))
            self._mounts[mount] = f"{base.url}//"
        else:
            target = folder._replace(path=below(folder.path, entry))
        real, kind = target.files.find(target.path)
        target = target._replace(path=real)
        if kind is EntryKind.FILE:
            text = target.files.text(real)
            self._files[target.staged] = text
            self.has_own_kinds = self.has_own_kinds or bool(_OWN_KIND.search(text))
            if is_plugin:
                self._files[target.staged] = self._plugins(folder, target.files.documents(real)).encode() or text
        elif target.staged not in self._seen:
            self._add(target, kustomization_of(target.files, real), depth + 1)
        return relpath(f"/{target.staged}", f"/{folder.staged}")

    def _remote_manifests(self, entry: str) -> bytes | None:
        """Returns the file that an entry names; None if it names a repository. kustomize tries both, in this order."""
        if not entry.startswith(("https://", "http://")):
            return None
        try:
            base = None if entry.partition("?")[0].endswith(SUFFIXES) else remote_base(entry)
        except InvalidInput:
            base = None
        return (self._servers.file_or_base(entry, base) or None) if base else self._servers.file(entry, FileForm.MANIFESTS)

    def _add_remote(self, folder: _Folder, url: str, content: bytes) -> str:
        """Adds a fetched file, and returns the path by which the program finds it."""
        mount = f"remote-{len(self._mounts)}"
        place, _, name = url.partition("?")[0].rstrip("/").rpartition("/")
        self._mounts[mount] = f"{place}/"
        self._files[f"{mount}/{name}"] = content
        return relpath(f"/{mount}/{name}", f"/{folder.staged}")

    def _plugins(self, folder: _Folder, configurations: Sequence[Located]) -> str:
        """Adds the files that transformers and generators name. Returns their new text if they name an address."""
        values = [configuration.value for configuration in configurations]
        self._add_named(folder, values)
        fetched = self._fetched(folder, values, None)
        return "" if fetched == values else "".join(f"---\n{_as_file(value).decode()}\n" for value in fetched)

    def _fetched(self, folder: _Folder, value: Any, field: str | None) -> Any:
        """Adds the files that a field, or a whole document, names by address. Returns its value with paths in their place."""
        if isinstance(value, list):
            return [self._fetched(folder, item, field) for item in value]
        if isinstance(value, dict) and field in (None, *_HOLDING_FILES):
            return {name: self._fetched(folder, inner, name) for name, inner in value.items()}
        if not (isinstance(value, str) and field in _NAMING_FILES and (match := _URL.fullmatch(value))):
            return value
        key, url = match.groups()
        content = self._servers.file(url, FileForm.ANY if field in _GENERATOR_FILES else FileForm.YAML)
        if field in _VALUES_FILES and any(ciphertexts(content.decode(errors="replace"))):
            raise InvalidInput(f"{url.partition('?')[0]} {UNOPENED}")
        path = self._add_remote(folder, url, content)
        return f"{key}={path}" if key else path

    def _add_named(self, folder: _Folder, value: Any, *, decrypts: bool = True, field: str = "") -> None:
        """Adds the files that patches, generators and the like name. The program reports those that are missing."""
        if isinstance(value, dict | list):
            for name, inner in value.items() if isinstance(value, dict) else ((field, item) for item in value):
                self._add_named(folder, inner, decrypts=decrypts, field=name)
        elif isinstance(value, str) and field in _NAMING_FILES and "\n" not in value and not value.startswith("/"):
            path = below(folder.path, value.rpartition("=")[2] if field == "files" else value)
            with suppress(NotFound):
                real, kind = folder.files.find(path)
                if kind is EntryKind.FILE:
                    text = folder.files.text(real) if decrypts else folder.files.raw(real)
                    self._files[join(folder.mount, path)] = text
                    if field in _VALUES_FILES and any(ciphertexts(text.decode(errors="replace"))):
                        raise InvalidInput(f"{path} {UNOPENED}")

    def _add_chart(self, folder: _Folder, entry: Obj, home: str) -> None:
        """Puts a chart where kustomize would have pulled it to."""
        name, version, repository = (str(entry.get(field) or "") for field in ("name", "version", "repo"))
        path = below(folder.path, join(home, f"{name}-{version}" if version and repository else "", name))
        try:
            chart = chart_in(folder.files, path, self._servers)
        except NotFound:
            if not repository:
                raise
            wanted = version or (">0.0.0-0" if entry.get("devel") else "")
            chart = chart_of(self._servers.chart(repository, name, wanted, {}, INTERVAL_DEFAULT_S))
        self._files |= {join(folder.mount, path, file): content for file, content in without_remote_schemas(chart).items()}
        self._has_charts = True


def kustomization_of(files: CommitFiles, folder: str) -> Located:
    """Returns the folder's kustomization, whose fields the program checks. Raises InvalidInput."""
    if sum(name in files.folder(folder) for name in NAMES) != 1:
        raise InvalidInput(f"{folder or 'the root'} needs exactly one kustomization file")
    path = kustomization_in(files, folder)
    parsed = files.documents(files.find(path)[0])
    if len(parsed) != 1 or not isinstance(parsed[0].value, dict):
        raise invalid(Located(None, path), (), "must be one document, which names the manifests under resources")
    return parsed[0]


def post_rendered(objects: Sequence[BuiltObject], changes: Obj, programs: RenderPrograms) -> list[BuiltObject]:
    """Returns the objects after the ``patches`` and ``images`` of ``changes``. Raises InvalidInput."""
    names = [f"{index}.json" for index in range(len(objects))]
    files = {f"top/{name}": _as_file(obj.value) for name, obj in zip(names, objects, strict=True)}
    fields = {**changes, "resources": names, "buildMetadata": ["originAnnotations"], "sortOptions": {"order": "fifo"}}
    changed = []
    for obj in objects_in(programs.run(_BUILD, files | {f"top/{NAMES[0]}": _as_file(fields)}), ""):
        name = _pop_annotation(obj, _ORIGIN).removeprefix("path:").strip()
        changed.append(replace(obj, file=objects[names.index(name) if name in names else 0].file))
    return changed


def _pop_annotation(obj: BuiltObject, name: str) -> str:
    metadata = obj.value.get("metadata") or {}
    note = str((metadata.get("annotations") or {}).pop(name, ""))
    if metadata.get("annotations") == {}:
        del metadata["annotations"]
    return note


def _as_file(value: object) -> bytes:
    return json.dumps(value, ensure_ascii=False).encode()
