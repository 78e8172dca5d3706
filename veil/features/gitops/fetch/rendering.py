"""Turns a folder of a commit into valid objects: decrypts, renders, follows Flux's files, and checks.

Everything that is wrong is found in one go, and a commit with a problem gives no object at all.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from posixpath import join

import msgspec

from veil.base.types import Secret
from veil.errors import FieldError, LimitExceeded, ManifestInvalid, RenderFailed
from veil.features.gitops.build.files import CommitFiles, below
from veil.features.gitops.build.kustomization import kustomization_in
from veil.features.gitops.build.objects import CHART, OwnBuild
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.build.tree import EntryKind, Tree
from veil.features.gitops.build.units import SyncUnit
from veil.features.gitops.flux.expansion import FluxExpansion
from veil.features.gitops.flux.inputs import BOOTSTRAP, FluxInputs, StoredSpecs
from veil.features.gitops.render.charts import chart_in
from veil.features.gitops.render.checking import ObjectCheck
from veil.features.gitops.render.folders import FolderRenderer
from veil.features.gitops.render.helm import ChartRelease
from veil.features.gitops.render.jsonnet import jsonnet_objects
from veil.features.gitops.render.output import rendered_twice
from veil.features.gitops.render.ports import OtherServers
from veil.features.gitops.render.programs import RenderPrograms
from veil.features.gitops.render.secrecy import remark_without, without_secrets
from veil.features.gitops.render.sops import SopsFiles
from veil.model.manifest.schemas import DEFAULT_NAMESPACE
from veil.model.manifest.validation.validate import GivenObject
from veil.model.manifest.values.located import Located

FRESH_MAX_S = 300.0
"""How long a build stays valid if it has used other servers or stored objects, unless Flux's files have a shorter interval."""


@dataclass(frozen=True, slots=True)
class BuildScope:
    """Says which files of a commit are built, and for whom."""

    path: str = ""
    ignore: Sequence[str] = ()
    """Names files and folders below ``path`` that are no manifests, as .gitignore does."""
    namespace: str = ""
    """Charts see this namespace. In a sync, objects that name none get it."""
    name: str = "release"
    """The GitSource's name is also that of the release, if the folder is a chart."""
    age_key: Secret | None = None
    stored: StoredSpecs | None = field(default=None, repr=False)
    in_sync: bool = True
    """False for `veil apply`, which runs no hooks, and applies roles."""


class RenderedFolder(msgspec.Struct, kw_only=True):
    """Holds what a folder describes."""

    objects: list[GivenObject] = []
    units: tuple[SyncUnit, ...] = (SyncUnit(),)
    unread: list[str] = []
    """Holds the files and folders that are ignored, hidden or submodules."""
    needless: list[FieldError] = []
    warnings: list[FieldError] = []
    secrets: set[str] = set()
    """No message may show these: see :mod:`veil.features.gitops.render.secrecy`."""
    fresh_s: float | None = None
    """How long this result stays valid; None if the commit alone decides it."""

    @property
    def left_out(self) -> list[str]:
        return [*self.unread, *map(str, self.needless)]


def render(tree: Tree, scope: BuildScope, servers: OtherServers, programs: RenderPrograms) -> RenderedFolder:
    """Returns what the folder describes. Raises ManifestInvalid with all that is wrong, each with its file; StoredWanted."""
    key = scope.age_key.reveal().decode() if scope.age_key else ""
    sops = SopsFiles(programs, key)
    namespace = scope.namespace or DEFAULT_NAMESPACE
    files = CommitFiles(tree, sops.opened)
    renderer = FolderRenderer(programs, servers, sops, scope.ignore)
    inputs = FluxInputs(renderer=renderer, files=files, name=scope.name, namespace=namespace, stored=scope.stored)
    problems = renderer.problems
    rendered = RenderedFolder(secrets=sops.secrets)
    salt = f"{namespace}/{scope.name}/{key}"
    try:
        with problems.collected(Located(None, scope.path)):
            folder = below("", scope.path.strip("/"))
            own_build = OwnBuild(files, problems, scope.ignore)
            objects, root = _followed(folder, own_build, inputs, salt)
            expansion = FluxExpansion(inputs, folder, root, salt)
            check = ObjectCheck(
                problems=problems,
                units=expansion.units,
                secrets=sops.secrets,
                namespace=scope.namespace if scope.in_sync else "",
                in_sync=scope.in_sync,
                warnings=inputs.warnings,
            )
            rendered.objects = check.checked(expansion.expanded(objects))
            rendered.units = tuple(expansion.units.values())
            rendered.unread = own_build.left_out
            rendered.needless = [remark_without(remark, sops.secrets) for remark in check.needless]
    except LimitExceeded as error:
        problems.add(FieldError("", error.message, scope.path))
    if servers.due_s is not None or scope.stored is not None:
        rendered.fresh_s = min([FRESH_MAX_S, *inputs.intervals_s, FRESH_MAX_S if servers.due_s is None else servers.due_s])
    try:
        problems.raise_if_any()
    except ManifestInvalid as invalid:
        kind = RenderFailed if scope.in_sync and (rendered.fresh_s is not None or programs.is_machines_fault) else ManifestInvalid
        errors = [remark_without(error, sops.secrets) for error in invalid.errors]
        raise kind(errors, hint=without_secrets(invalid.hint, sops.secrets)) from None
    warnings = [*(FieldError("", text, scope.path) for text in servers.warnings), *inputs.warnings]
    rendered.warnings = [remark_without(remark, sops.secrets) for remark in dict.fromkeys(warnings)]
    return rendered


def _followed(path: str, own_build: OwnBuild, inputs: FluxInputs, salt: str) -> tuple[list[BuiltObject], SyncUnit]:
    files = inputs.files
    renderer = inputs.renderer
    folder, kind = files.find(path)
    if kind is EntryKind.FILE or kustomization_in(files, folder):
        return renderer.resources(files, [folder]), SyncUnit()
    if own_build.is_chart(folder):
        objects = []
        root = SyncUnit()
        with renderer.problems.collected(Located(None, join(folder, CHART))):
            renderer.programs.located("helm")
            release = ChartRelease(chart=chart_in(files, folder, renderer.servers), name=inputs.name, namespace=inputs.namespace)
            objects = rendered_twice(lambda: release.rendered(renderer.programs, join(folder, "")), release.chart.values())
            root = SyncUnit(revision=release.revision(salt))
            inputs.warnings += release.warnings(join(folder, ""))
        return objects, root
    paths = own_build.manifests_below(folder, as_flux=BOOTSTRAP in files.folder(folder))
    objects = renderer.resources(files, paths)
    for file in own_build.jsonnet_in(folder):
        if paths:  # they may be its output
            inputs.warnings.append(
                FieldError("", "is not run, since its folder has manifests: move it to a folder of its own", file)
            )
            continue
        with renderer.problems.collected(Located(None, file)):
            objects += jsonnet_objects(files, file, renderer.programs)
    return objects, SyncUnit()
