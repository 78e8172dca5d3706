"""Finds what an instruction of Flux refers to: sources in the commit, and ConfigMaps and Secrets there or in the namespace."""

import base64
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from posixpath import join

from veil.errors import FieldError, InvalidInput, ManifestInvalid
from veil.gitops.build.files import CommitFiles
from veil.gitops.build.origins import BuiltObject
from veil.gitops.build.problems import invalid
from veil.gitops.build.tree import EntryKind
from veil.gitops.flux.artifacts import copy_into
from veil.gitops.flux.specs import ArtifactCopy, FluxGeneratorSpec, FluxReference, FluxSourceSpec, spec_of
from veil.gitops.render.archives import ArchiveTree, unpacked
from veil.gitops.render.folders import FolderRenderer
from veil.gitops.render.ports import SourceLogin
from veil.gitops.render.secrecy import forms_of
from veil.kube_rules.duration import parse_duration
from veil.kube_rules.selectors import dig
from veil.manifest.fates.marks import Effect
from veil.manifest.parse import SUFFIXES, documents
from veil.manifest.validation.validate import validate_and_judge
from veil.manifest.withheld import WITHHELD
from veil.types import Obj

BOOTSTRAP = "flux-system"
"""`flux bootstrap` gives this name to its folder, and to the GitRepository of the repository itself."""

SOURCE_KINDS = ("GitRepository", "HelmRepository", "OCIRepository", "HelmChart")
GENERATOR, ARTIFACT = "ArtifactGenerator", "ExternalArtifact"

StoredSpecs = Mapping[str, Obj]
"""Holds the specs of the namespace's ConfigMaps and Secrets, by ``KIND/NAME``."""


class InputMissing(Exception):
    """An instruction refers to something that another one may still bring."""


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
    """False while other instructions can go first: what they bring counts before other files and stored objects."""
    warnings: list[FieldError] = field(default_factory=list)
    intervals_s: list[float] = field(default_factory=list)
    described: dict[tuple[str, str, str], BuiltObject] = field(default_factory=dict)
    _elsewhere: list[BuiltObject] | None = None

    def namespace_of(self, obj: BuiltObject) -> str:
        return str(dig(obj.value, ["metadata", "namespace"]) or self.namespace)

    def note_interval(self, interval: str) -> None:
        if interval:
            self.intervals_s.append(parse_duration(interval))

    def texts(self, user: BuiltObject, kind: str, name: str, *, optional: bool = False) -> dict[str, str]:
        """Returns the data of a ConfigMap or Secret. Raises InputMissing, StoredWanted, InvalidInput."""
        if described := self.described.get((kind, self.namespace_of(user), name)):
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

    def find(self, user: BuiltObject, ref: FluxReference) -> BuiltObject:
        """Returns a source. Raises InputMissing, InvalidInput."""
        if ref.kind not in SOURCE_KINDS:
            raise InvalidInput(f"a source of the kind {ref.kind!r} is not supported: name one of {', '.join(SOURCE_KINDS)}")
        namespace = ref.namespace or self.namespace_of(user)
        if source := self.described.get((ref.kind, namespace, ref.name)):
            return source
        if not self.may_look_further or (ref.kind == "GitRepository" and ref.name in (BOOTSTRAP, self.name)):
            raise InputMissing
        if self._elsewhere is None:
            self._elsewhere = _sources_in(self.files)
        named = [obj for obj in self._elsewhere if (obj.kind, obj.name) == (ref.kind, ref.name)]
        sources = [obj for obj in named if obj.value["metadata"].get("namespace", namespace) == namespace]
        sources = sources or named  # a Kustomization above this folder may move it
        if not sources:
            raise InputMissing(f"{ref.kind} {ref.name} is not in this repository: add its file")
        if other := next((obj for obj in sources if obj.value.get("spec") != sources[0].value.get("spec")), None):
            raise InputMissing(f"{ref.kind} {ref.name} differs in {sources[0].file} and {other.file}: include one in the folder")
        return sources[0]

    def source(self, user: BuiltObject, ref: FluxReference) -> tuple[BuiltObject, FluxSourceSpec]:
        source = self.find(user, ref)
        spec = spec_of(source, FluxSourceSpec, self.warnings)
        if spec.suspend:
            raise invalid(source, ("spec", "suspend"), "Veil keeps no copy of a source: pin its version, or suspend what uses it")
        return source, spec

    def login(self, source: BuiltObject, spec: FluxSourceSpec) -> SourceLogin:
        """Returns the login for a source that is about to be fetched."""
        self.note_interval(spec.interval)
        login: dict[str, str] = {}
        for secret in filter(None, (spec.secret_ref, spec.cert_secret_ref)):
            login |= self.texts(source, "Secret", secret.name)
        return login

    def artifact(self, source: BuiltObject, spec: FluxSourceSpec) -> bytes:
        """Returns the archive of an OCIRepository."""
        media_type = spec.layer_selector.get("mediaType", "")
        return self.renderer.servers.artifact(spec.url, _ref(spec), media_type, self.login(source, spec))

    def files_of(self, user: BuiltObject, ref: FluxReference) -> tuple[CommitFiles, str]:
        """Returns the files of a source, and the patterns of those that it ignores."""
        if ref.kind == ARTIFACT:
            return self._generated(user, ref), ""
        try:
            source, spec = self.source(user, ref)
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
        return self.files.beside(servers.repository(spec.url, _ref(spec), self.login(source, spec))), spec.ignore

    def _generated(self, user: BuiltObject, ref: FluxReference) -> CommitFiles:
        for (kind, namespace, _), generator in self.described.items():
            if (kind, namespace) == (GENERATOR, ref.namespace or self.namespace_of(user)):
                spec = spec_of(generator, FluxGeneratorSpec, self.warnings)
                for artifact in spec.artifacts:
                    if artifact.name == ref.name:
                        return self._copied(generator, spec, artifact.copy)
        raise InputMissing(f"no {GENERATOR} in these files makes the {ARTIFACT} {ref.name}: add it, or name a GitRepository")

    def _copied(self, generator: BuiltObject, spec: FluxGeneratorSpec, copies: list[ArtifactCopy]) -> CommitFiles:
        sources = {f"@{source.alias}": source for source in spec.sources if source.kind != ARTIFACT}
        contents: dict[str, bytes] = {}
        for copy in copies:
            if (source := sources.get(copy.origin.partition("/")[0])) is None:
                raise invalid(
                    generator, ("spec",), f"{copy.origin} must begin with the @alias of a GitRepository or OCIRepository"
                )
            copy_into(contents, copy, *self.files_of(generator, source))
        return self.files.beside(ArchiveTree(contents))


def _sources_in(files: CommitFiles) -> list[BuiltObject]:
    """Returns the sources of a whole commit. Repositories keep them apart from the tenants' folders."""
    sources: list[BuiltObject] = []
    folders = [""]
    for folder in folders:
        files.count(folder)
        for name, kind in files.folder(folder).items():
            path = join(folder, name)
            if kind is EntryKind.FOLDER and not name.startswith("."):
                folders.append(path)
            elif kind is EntryKind.FILE and name.endswith(SUFFIXES):
                with suppress(ManifestInvalid):  # a template, or another file that is none of this build's
                    text = files.raw(path)
                    sources += map(BuiltObject.of, documents(text, path) if b"source.toolkit.fluxcd.io/" in text else ())
    return [obj for obj in sources if dig(obj.value, ["kind"]) in SOURCE_KINDS and dig(obj.value, ["metadata", "name"])]


def _ref(spec: FluxSourceSpec) -> dict[str, str]:
    return {str(name): value for name, value in spec.ref.items()}
