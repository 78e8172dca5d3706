"""Reads and checks a kustomization file: fields that Veil does not build are refused by name and never skipped."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from posixpath import join
from typing import Any

from veil.errors import FieldError, InvalidInput, ManifestInvalid, NotFound
from veil.features.gitops.build.files import CommitFiles, below
from veil.features.gitops.build.origins import Origin
from veil.features.gitops.build.problems import Problems, invalid
from veil.features.gitops.build.tree import EntryKind
from veil.model.manifest.schemas import schema
from veil.model.manifest.validation.explain import explain
from veil.model.manifest.validation.schema_errors import conforms, schema_errors
from veil.model.manifest.values.located import Located, Path

NAMES = ("kustomization.yaml", "kustomization.yml", "Kustomization")

_ELSEWHERE = {
    "helmCharts": "render the chart, and commit the manifests",
    "helmChartInflationGenerator": "render the chart, and commit the manifests",
    "helmGlobals": "render the chart, and commit the manifests",
    "vars": "write the values out, or set them by patches",
    "replacements": "write the values out, or set them by patches",
    "generators": "commit their output",
    "transformers": "use patches, images, labels and replicas",
    "validators": "check before you commit",
    "configurations": "Veil knows the fields of its own kinds",
    "crds": "Veil knows the fields of its own kinds",
    "openapi": "Veil knows the fields of its own kinds",
    "buildMetadata": "leave it out",
    "sortOptions": "leave it out: the order of objects has no effect",
}
"""Holds what kustomize has and Veil does not build, and what to do instead."""

_REMOTE = re.compile(r".*(:|\?|//)|(www\.)?(github|gitlab|bitbucket)\.")
"""Matches what kustomize would fetch."""


@dataclass(frozen=True, slots=True)
class Kustomization:
    """Holds one file, and the folder that it describes."""

    folder: str
    located: Located
    source: list[str]
    """Holds the file's lines."""

    @property
    def is_component(self) -> bool:
        return bool(self.located.value.get("kind") == "Component")

    def get(self, field: str) -> Any:
        """Returns a field's value, None when it is left out or empty."""
        return self.located.value.get(field) or None

    def items(self, field: str) -> Iterator[tuple[Path, Any]]:
        """Yields the items of a list, with their paths."""
        for index, item in enumerate(self.get(field) or ()):
            yield (field, index), item

    def origin(self, path: Path) -> Origin:
        return Origin(self.located.file, self.located.line_of(path))

    def find(self, files: CommitFiles, name: str, above: tuple[str, ...] = ()) -> tuple[str, EntryKind]:
        """Returns the file or folder of the same commit that an entry names. It must not be one of ``above``, or remote.

        Raises NotFound, InvalidInput.
        """
        try:
            path, kind = files.find(below(self.folder, name))
        except ManifestInvalid as error:
            raise InvalidInput(error.message, hint=error.hint) from error  # to be reported with the line that names it
        except NotFound as error:
            if _REMOTE.match(name):
                raise InvalidInput(f"{name} is outside this commit: copy it here, or follow it with another GitSource") from error
            raise
        if path in above:
            raise InvalidInput(f"{name} leads back to {path or 'the root'}, which includes this folder")
        return path, kind


def kustomization_in(files: CommitFiles, folder: str) -> str:
    """Returns the path of the folder's kustomization file; empty without one."""
    names = [name for name in NAMES if files.folder(folder).get(name, EntryKind.FOLDER) is not EntryKind.FOLDER]
    return join(folder, names[0]) if names else ""


def read(files: CommitFiles, folder: str, path: str, problems: Problems) -> Kustomization:
    """Returns the fields of the kustomization file at ``path`` that are valid; the others go to ``problems``.

    Raises ManifestInvalid.
    """
    nowhere = Located(None, path)
    for name in NAMES:
        if name in files.folder(folder) and join(folder, name) != path:
            raise invalid(nowhere, (), f"is beside {name}: keep one of them")
    real, _ = files.find(path)
    documents = files.documents(real)
    if len(documents) != 1:
        raise invalid(nowhere, (), "has several documents" if documents else "is empty: name the manifests under resources")
    for error in _errors(documents[0]):
        problems.add(error)
    known = schema("Kustomization")["properties"]
    fields = documents[0].value.items() if isinstance(documents[0].value, dict) else ()
    valid_fields = {field: value for field, value in fields if conforms(value, known.get(field, False))}
    return Kustomization(folder, replace(documents[0], value=valid_fields), files.text(real).decode("utf-8-sig").splitlines())


def _errors(located: Located) -> Iterator[FieldError]:
    value = located.value
    if not isinstance(value, dict):
        yield located.error((), "is not a kustomization: it has no fields")
        return
    fields = {key: item for key, item in value.items() if item is not None}
    for field in [field for field in fields if field in _ELSEWHERE]:
        if fields.pop(field) not in ([], {}):
            yield located.error((field,), f"is not supported: {_ELSEWHERE[field]}")
    checked = replace(located, value=fields)
    for error in schema_errors(fields, "Kustomization"):
        yield from explain(checked, tuple(error.absolute_path), error)
