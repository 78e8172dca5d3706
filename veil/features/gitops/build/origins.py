"""Tracks an object through kustomizations: its value, and the file and line that each part of it comes from."""

from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, Self

from veil.errors import FieldError
from veil.model.kube_rules.kustomize import identity
from veil.model.manifest.kubernetes.forms import FORMS
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.manifest.validation.validate import REFUSED_KINDS
from veil.model.manifest.values.located import Located, Path, path_text

KINDS = {*ANCHORED_KINDS, *(form.kind for form in FORMS if form.stored in ANCHORED_KINDS), *REFUSED_KINDS}
"""Holds kinds that a kustomization can change. Those that Veil does not accept have to be deleted by a patch."""

CLUSTER_WIDE = {"Namespace", "PersistentVolume", "StorageClass", "ClusterRole", "ClusterRoleBinding"}
"""These kinds live in no namespace."""


class Origin(NamedTuple):
    file: str
    line: int

    def __str__(self) -> str:
        return f"{self.file}:{self.line}"


@dataclass(frozen=True, slots=True)
class BuiltObject(Located):
    """Holds an object while it is built.

    ``lines`` are those of the object's own file; ``changed`` has what kustomizations set, and wins.
    """

    changed: dict[Path, Origin] = field(default_factory=dict)
    names: frozenset[str] = frozenset()
    """Holds every name that it had before."""
    via: tuple[Origin, ...] = ()
    """Holds the entries that named the object as a resource, the nearest first."""
    within: tuple[int, ...] = ()
    """Holds the kustomizations that it went through, by their numbers in this build, the last one first."""
    has_digest: bool = False
    """True if its name will end with a digest of its content."""
    twin: Any = None
    """Holds the value of the second *draw*, if that differs: a chart is rendered twice to find its random values."""
    unit: str = ""
    """Names the Kustomization or release that gave the object, such as ``HelmRelease shop/db``; empty for the source's folder."""
    is_suspended: bool = False
    """True if the sync leaves the object alone, as when its unit is suspended."""

    @classmethod
    def of(cls, located: Located) -> Self:
        return cls(value=located.value, file=located.file, lines=located.lines, typed=located.typed)

    @property
    def kind(self) -> str:
        return str(self.value["kind"])

    @property
    def name(self) -> str:
        return str(self.value["metadata"]["name"])

    @property
    def begins(self) -> Origin:
        return Origin(self.file, self.line_of(()))

    def each_draw(self, change: Callable[[Any], Any]) -> BuiltObject:
        """Returns the object with ``change`` applied to both draws: to ``value``, and to ``twin`` if it has one."""
        return replace(self, value=change(self.value), twin=self.twin and change(self.twin))

    def origin(self, path: Path) -> Origin:
        """Returns where the part at ``path`` is written, or the nearest thing around it."""
        while path and path not in self.changed and path not in self.lines:
            path = path[:-1]
        return self.changed.get(path) or Origin(self.file, self.lines.get(path, 0))

    def error(self, path: Path, message: str) -> FieldError:
        """Returns an error about the part at ``path``, with the field's path, file and line as its author wrote them."""
        path = self.written_at(path)
        file, line = self.origin(path)
        return FieldError(path=path_text(path), message=message, file=file, line=line)

    def put(self, path: Path, value: Any, origin: Origin) -> BuiltObject:
        """Returns the object with ``value`` at ``path``, which ``origin`` wants there. Mappings on the way are made."""
        names = self.names | {self.name} if path == ("metadata", "name") else self.names
        return replace(self, value=_put(self.value, path, value), changed={**self.changed, path: origin}, names=names)

    def become(self, value: dict[str, Any], origin: Origin, patch: Located | None = None) -> BuiltObject:
        """Returns the object as a patch has made it. Its new parts are traced to ``patch``, or else to ``origin``."""
        changed = dict(_traced(value, _Part(self.value, ()), _Part(patch.value, ()) if patch else None, self, patch, origin))
        names = self.names | {self.name}
        # A patch can move parts, so what ``lines`` and ``typed`` hold by path is out of date. ``changed`` now has the origin of
        # every part, and ``lines`` keeps only the line at which the object begins.
        return replace(self, value=value, lines={(): self.begins.line}, typed={}, changed=changed, names=names)


def _put(value: Any, path: Path, new: Any) -> Any:
    """Returns ``value`` with ``new`` at ``path``. A part of the wrong type stays as it is, for the schema to report."""
    if not path:
        return new
    step = path[0]
    if isinstance(value, list) and isinstance(step, int):
        return [_put(item, path[1:], new) if index == step else item for index, item in enumerate(value)]
    if value is not None and not isinstance(value, dict):
        return value
    whole = value or {}
    return {**whole, step: _put(whole.get(step), path[1:], new)}


class _Part(NamedTuple):
    """Holds a part of another version of the object, and its path there."""

    value: Any
    path: Path


def _traced(
    value: Any, old: _Part | None, new: _Part | None, before: BuiltObject, patch: Located | None, origin: Origin, path: Path = ()
) -> Iterator[tuple[Path, Origin]]:
    """Yields the origin of ``value``, which is at ``path``, and of all that is in it.

    ``old`` is the same part before the patch, and ``new`` the same part in the patch.
    """
    if old is not None and (isinstance(value, (dict, list)) or old.value == value):
        yield path, before.origin(old.path)
    elif new is not None and patch is not None:
        yield path, Origin(patch.file, patch.line_of(new.path))
    else:
        yield path, origin
    if isinstance(value, (dict, list)):
        olds = _parts(old, path)
        news = _parts(new, path)
        for name, part in _parts(_Part(value, path), path).items():
            yield from _traced(part.value, olds.get(name), news.get(name), before, patch, origin, part.path)


def _parts(whole: _Part | None, path: Path) -> dict[Hashable, _Part]:
    """Returns what is in ``whole``, by key, merge key or index. ``path`` is where that is in the object."""
    if whole is not None and isinstance(whole.value, dict):
        return {key: _Part(item, (*whole.path, key)) for key, item in whole.value.items()}
    if whole is not None and isinstance(whole.value, list):
        return {identity(path, item) or index: _Part(item, (*whole.path, index)) for index, item in enumerate(whole.value)}
    return {}


def copied(value: Any) -> Any:
    """Returns a copy of JSON that shares nothing, not even within itself as YAML's aliases do."""
    if isinstance(value, dict):
        return {key: copied(item) for key, item in value.items()}
    return [copied(item) for item in value] if isinstance(value, list) else value


def has_metadata(value: dict[str, Any]) -> bool:
    """True if an object has the fields by which a kustomization finds and changes it. The rest may come from patches."""
    metadata = value.get("metadata")
    texts = ("apiVersion", "kind")
    return (
        all(isinstance(value.get(key), str) for key in texts)
        and value["kind"] in KINDS
        and isinstance(metadata, dict)
        and isinstance(metadata.get("name"), str)
        and all(isinstance(metadata.get(key, {}), dict) for key in ("labels", "annotations"))
        and isinstance(value.get("spec", {}), dict)
    )
