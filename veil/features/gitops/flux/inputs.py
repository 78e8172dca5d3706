"""Finds what a Kustomization or HelmRelease of Flux (an *instruction*) refers to: sources, ConfigMaps and Secrets.

It looks first among the objects that the build has produced so far. After that it looks for a source in the commit's other files,
and for a ConfigMap or Secret in the namespace.
"""

import base64
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from posixpath import join

from veil.base.types import Obj
from veil.errors import FieldError, InvalidInput, ManifestInvalid
from veil.features.gitops.build.files import CommitFiles
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.build.problems import invalid
from veil.features.gitops.build.tree import EntryKind
from veil.features.gitops.flux.artifacts import copy_into
from veil.features.gitops.flux.specs import ArtifactCopy, FluxGeneratorSpec, FluxReference, FluxSourceSpec, spec_of
from veil.features.gitops.render.archives import ArchiveTree, unpacked
from veil.features.gitops.render.folders import FolderRenderer
from veil.features.gitops.render.ports import INTERVAL_DEFAULT_S, SECRET_NAME, SourceLogin
from veil.features.gitops.render.secrecy import forms_of
from veil.model.kube_rules.duration import parse_duration
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.fates.marks import Effect
from veil.model.manifest.parse import SUFFIXES, documents
from veil.model.manifest.validation.validate import validate_and_judge
from veil.model.manifest.withheld import WITHHELD

BOOTSTRAP = "flux-system"
"""`flux bootstrap` gives this name to its folder, and to the GitRepository of the repository itself."""

SOURCE_KINDS = ("GitRepository", "HelmRepository", "OCIRepository", "HelmChart")
GENERATOR = "ArtifactGenerator"
ARTIFACT = "ExternalArtifact"

StoredSpecs = Mapping[str, Obj]
"""Holds the specs of the namespace's ConfigMaps and Secrets, by ``KIND/NAME``."""


class InputMissing(Exception):
    """An instruction refers to an object that is not there yet. Another instruction may still produce it."""


class StoredWanted(Exception):
    """The build needs the namespace's ConfigMaps and Secrets, and was started without them."""


@dataclass(slots=True, kw_only=True)
class FluxInputs:
    """Looks up the inputs of one build. ``files`` are those of the followed commit, and ``name`` is the GitSource's."""

    renderer: FolderRenderer
    files: CommitFiles
    name: str
    namespace: str
    stored: StoredSpecs | None
    may_look_further: bool = False
    """True if lookups may go beyond ``described``, to the commit's other files and to ``stored``.

    It is False while other instructions can still run, because the objects that they produce have precedence.
    """
    warnings: list[FieldError] = field(default_factory=list)
    intervals_s: list[float] = field(default_factory=list)
    described: dict[tuple[str, str, str], BuiltObject] = field(default_factory=dict)
    """The objects that the build has produced so far, by kind, namespace and name."""
    _commit_sources: list[BuiltObject] | None = None
    """All sources in the commit's files, read when they are first needed."""

    def namespace_of(self, obj: BuiltObject) -> str:
        return str(dig(obj.value, ["metadata", "namespace"]) or self.namespace)

    def note_interval(self, interval: str) -> None:
        if interval:
            self.intervals_s.append(parse_duration(interval))

    def texts(self, referrer: BuiltObject, kind: str, name: str, *, optional: bool = False) -> dict[str, str]:
        """Returns the data of a ConfigMap or Secret. Raises InputMissing, StoredWanted, InvalidInput."""
        if described := self.described.get((kind, self.namespace_of(referrer), name)):
            valid, verdicts = validate_and_judge(described, kinds=(kind,), in_sync=True)
            if refusals := [verdict.remark for verdict in verdicts if verdict.effect is Effect.REFUSED]:
                raise ManifestInvalid(refusals)
            spec = valid.get("spec") or {}
        elif not self.may_look_further:
            raise InputMissing
        elif self.stored is None:
            raise StoredWanted
        elif f"{kind}/{name}" in self.stored or optional:
            spec = self.stored.get(f"{kind}/{name}", {})
        else:
            raise InputMissing(f"{kind} {name} is neither in these files nor in the GitSource's namespace: create it")
        if WITHHELD in spec:
            raise InvalidInput(f"this node cannot read {kind} {name}: wait, or apply it again through a home node")
        texts = dict(spec.get("data") or {})
        if kind == "Secret":
            texts = {key: base64.b64decode(text).decode(errors="replace") for key, text in texts.items()}
            self.renderer.sops.secrets.update(*map(forms_of, texts.values()))
        return texts

    def find(self, referrer: BuiltObject, ref: FluxReference) -> BuiltObject:
        """Returns the source that ``referrer`` names by ``ref``. Raises InputMissing, InvalidInput."""
        if ref.kind not in SOURCE_KINDS:
            raise InvalidInput(f"a source of the kind {ref.kind!r} is not supported: name one of {', '.join(SOURCE_KINDS)}")
        namespace = ref.namespace or self.namespace_of(referrer)
        if source := self.described.get((ref.kind, namespace, ref.name)):
            return source
        if not self.may_look_further or (ref.kind == "GitRepository" and ref.name in (BOOTSTRAP, self.name)):
            raise InputMissing
        if self._commit_sources is None:
            self._commit_sources = _sources_in(self.files)
        same_name = [obj for obj in self._commit_sources if (obj.kind, obj.name) == (ref.kind, ref.name)]
        sources = [obj for obj in same_name if obj.value["metadata"].get("namespace", namespace) == namespace]
        sources = sources or same_name  # a Kustomization above this folder may move it
        if not sources:
            raise InputMissing(f"{ref.kind} {ref.name} is not in this repository: add its file")
        if other := next((obj for obj in sources if obj.value.get("spec") != sources[0].value.get("spec")), None):
            raise InputMissing(f"{ref.kind} {ref.name} differs in {sources[0].file} and {other.file}: include one in the folder")
        return sources[0]

    def source(self, referrer: BuiltObject, ref: FluxReference) -> tuple[BuiltObject, FluxSourceSpec]:
        """Returns a source with its spec. Raises as :meth:`find` does, and refuses a source that is suspended."""
        source = self.find(referrer, ref)
        spec = spec_of(source, FluxSourceSpec, self.warnings)
        if spec.suspend:
            raise invalid(
                source,
                ("spec", "suspend"),
                "another home node may have no copy of a source: pin its version, or suspend what uses it",
            )
        return source, spec

    def login(self, source: BuiltObject, spec: FluxSourceSpec) -> SourceLogin:
        """Returns the login for a source that is about to be fetched."""
        self.note_interval(spec.interval)
        login: dict[str, str] = {}
        for secret in filter(None, (spec.secret_ref, spec.cert_secret_ref)):
            login |= self.texts(source, "Secret", secret.name)
        if login and spec.secret_ref:
            login[SECRET_NAME] = spec.secret_ref.name
        return login

    def artifact(self, source: BuiltObject, spec: FluxSourceSpec) -> bytes:
        """Returns the archive of an OCIRepository."""
        media_type = spec.layer_selector.get("mediaType", "")
        return self.renderer.servers.artifact(
            spec.url, _ref(spec), media_type, self.login(source, spec), first_interval_s(spec.interval)
        )

    def files_of(self, referrer: BuiltObject, ref: FluxReference) -> tuple[CommitFiles, str]:
        """Returns the files of a source, and the patterns of those that it ignores."""
        if ref.kind == ARTIFACT:
            return self._generate_artifact(referrer, ref), ""
        try:
            source, spec = self.source(referrer, ref)
        except InputMissing:
            if ref.kind == "GitRepository" and (ref.name == BOOTSTRAP or (ref.name == self.name and self.may_look_further)):
                return self.files, ""
            raise
        servers = self.renderer.servers
        if ref.kind == "OCIRepository":
            return self.files.beside(ArchiveTree(unpacked(self.artifact(source, spec)))), spec.ignore
        if ref.kind != "GitRepository":
            raise InvalidInput(f"a {ref.kind} has no folders: name a GitRepository or an OCIRepository")
        if ref.name == BOOTSTRAP or servers.is_followed(spec.url, _ref(spec)):
            return self.files, spec.ignore
        tree = servers.repository(spec.url, _ref(spec), self.login(source, spec), first_interval_s(spec.interval))
        return self.files.beside(tree), spec.ignore

    def _generate_artifact(self, referrer: BuiltObject, ref: FluxReference) -> CommitFiles:
        """Returns the files of an ExternalArtifact, as its ArtifactGenerator composes them. Raises InputMissing."""
        for (kind, namespace, _), generator in self.described.items():
            if (kind, namespace) == (GENERATOR, ref.namespace or self.namespace_of(referrer)):
                spec = spec_of(generator, FluxGeneratorSpec, self.warnings)
                for artifact in spec.artifacts:
                    if artifact.name == ref.name:
                        return self._copy_files(generator, spec, artifact.copy)
        raise InputMissing(f"no {GENERATOR} in these files makes the {ARTIFACT} {ref.name}: add it, or name a GitRepository")

    def _copy_files(self, generator: BuiltObject, spec: FluxGeneratorSpec, copies: list[ArtifactCopy]) -> CommitFiles:
        sources = {f"@{source.alias}": source for source in spec.sources if source.kind != ARTIFACT}
        contents: dict[str, bytes] = {}
        for copy in copies:
            if (source := sources.get(copy.origin.partition("/")[0])) is None:
                raise invalid(
                    generator, ("spec",), f"{copy.origin} must begin with the @alias of a GitRepository or OCIRepository"
                )
            copy_into(contents, copy, *self.files_of(generator, source))
        return self.files.beside(ArchiveTree(contents))


def first_interval_s(*intervals: str) -> float:
    """Returns the first of these intervals that is set, or the default."""
    return next(map(parse_duration, filter(None, intervals)), INTERVAL_DEFAULT_S)


def _sources_in(files: CommitFiles) -> list[BuiltObject]:
    """Returns the sources in all files of a commit. Repositories often keep them outside the tenants' folders."""
    sources: list[BuiltObject] = []
    folders = [""]
    for folder in folders:  # the list grows as subfolders are found
        files.count(folder)
        for name, kind in files.folder(folder).items():
            path = join(folder, name)
            if kind is EntryKind.FOLDER and not name.startswith("."):
                folders.append(path)
            elif kind is EntryKind.FILE and name.endswith(SUFFIXES):
                with suppress(ManifestInvalid):  # a template, or another file that does not belong to this build
                    text = files.raw(path)
                    if b"source.toolkit.fluxcd.io/" in text:
                        sources += map(BuiltObject.of, documents(text, path))
    return [obj for obj in sources if dig(obj.value, ["kind"]) in SOURCE_KINDS and dig(obj.value, ["metadata", "name"])]


def _ref(spec: FluxSourceSpec) -> dict[str, str]:
    return {str(name): value for name, value in spec.ref.items()}
