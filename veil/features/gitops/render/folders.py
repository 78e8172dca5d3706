"""Renders one folder in the way that its files ask for: as a kustomization, or as plain manifests."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from veil.errors import InvalidInput, LimitExceeded
from veil.features.gitops.build.files import CommitFiles
from veil.features.gitops.build.kustomization import kustomization_in
from veil.features.gitops.build.names import followed
from veil.features.gitops.build.objects import OwnBuild
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.build.problems import Problems
from veil.features.gitops.build.tree import EntryKind
from veil.features.gitops.render.kustomize import KustomizeInput, kustomization_of
from veil.features.gitops.render.ports import OtherServers
from veil.features.gitops.render.programs import RenderPrograms, how_to_install
from veil.features.gitops.render.sops import SopsFiles
from veil.model.manifest.values.located import Located

OWN_KINDS = "kustomize does not know the kinds of veil.dev: write Kubernetes' kinds, such as a Deployment, to use all its fields"


@dataclass(slots=True)
class FolderRenderer:
    """Holds what all folders of one build share. What is wrong goes to ``problems``, and the build goes on."""

    programs: RenderPrograms
    servers: OtherServers
    sops: SopsFiles
    ignore: Sequence[str] = ()
    problems: Problems = field(default_factory=Problems)

    def resources(self, files: CommitFiles, paths: Sequence[str]) -> list[BuiltObject]:
        """Returns the objects of manifests, and of folders with a kustomization."""
        objects = []
        own_build = OwnBuild(files, self.problems)
        for path in paths:
            if files.find(path)[1] is EntryKind.FILE:
                objects += own_build.manifest(path, "name it under `ignore` in the GitSource if it is something else")
            else:
                objects += self._kustomized(files, path)
        return objects

    def edited(self, files: CommitFiles, folder: str, kustomization: Located) -> list[BuiltObject]:
        """Returns what kustomize makes of a folder with another kustomization. Raises InvalidInput, NotFound."""
        gathered = KustomizeInput(self.servers)
        gathered.gather(files, folder, kustomization)
        if gathered.has_own_kinds:
            raise InvalidInput(OWN_KINDS)
        return gathered.rendered(self.programs, kustomization.file)

    def _kustomized(self, files: CommitFiles, folder: str) -> list[BuiltObject]:
        """Builds a kustomization with kustomize, or else with Veil's own build.

        That serves machines without the program, Veil's own kinds, and folders that only it accepts.
        """
        where = Located(None, kustomization_in(files, folder))
        gathered = KustomizeInput(self.servers)
        refusal = Problems()
        if self.programs.has("kustomize"):
            try:
                with refusal.collected(where):
                    gathered.gather(files, folder, kustomization_of(files, folder))
                    if not gathered.has_own_kinds:
                        return gathered.rendered(self.programs, where.file)
            except LimitExceeded as error:
                refusal.add(where.error((), error.message))
        objects = []
        own_build = OwnBuild(files, Problems(), self.ignore)
        with own_build.problems.collected(where):
            objects = followed(own_build.resource(folder, EntryKind.FOLDER, ()), own_build.problems)
        if own_build.problems and refusal and not gathered.has_own_kinds:
            self.problems.extend(refusal)
            return []
        if own_build.problems:
            lacks = f"Veil builds only a part of what kustomize does: {how_to_install('kustomize')}"
            self.problems.extend(own_build.problems, OWN_KINDS if gathered.has_own_kinds else lacks)
        return objects
