"""Reads what a commit describes. One object that is wrong stops all.

What was read is kept for each source, since most intervals find the same commit.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Generic, Protocol, TypeVar

from veil.errors import FieldError, ManifestInvalid
from veil.gitops.build.units import SyncUnit
from veil.gitops.cluster import Cluster
from veil.gitops.editors import sent_by, syncs_as_editor
from veil.gitops.owner import Identity
from veil.gitops.plan import DescribedObject
from veil.gitops.status import digest_of, inventory_of, named
from veil.manifest.fates.verdicts import Judged, rulings
from veil.manifest.git_sources import masked
from veil.manifest.schemas import identity_of, is_namespaced
from veil.types import Obj

NOTHING_APPLIED = "nothing of this commit was applied"
GIVEN = ("name", "namespace", "labels", "annotations")
"""Holds what a repository says of metadata."""


class Described(Judged, Protocol):
    """Holds an object of a commit and where it is written."""

    @property
    def file(self) -> str: ...

    @property
    def line(self) -> int: ...

    @property
    def unit(self) -> str: ...

    @property
    def random(self) -> tuple[tuple[tuple[str, ...], object], ...]: ...


class NamedCommit(Protocol):
    """Says what a ref names now."""

    @property
    def commit(self) -> str: ...

    @property
    def ref(self) -> str:
        """Returns its full name; empty where the source names a commit."""
        ...


class CommitContents(Protocol):
    """Holds what a commit describes."""

    @property
    def objects(self) -> Sequence[Described]: ...

    @property
    def units(self) -> Sequence[SyncUnit]: ...

    @property
    def left_out(self) -> Sequence[str]:
        """Returns files and folders that were not read."""
        ...

    @property
    def history_rewritten(self) -> bool:
        """True if its branch does not continue the commit that was applied last."""
        ...


R = TypeVar("R", bound=NamedCommit)


class Git(Protocol[R]):
    """Reaches the repositories (:class:`veil.gitops.fetch.repositories.Repositories`).

    The classes of its errors are the status's reasons.
    """

    async def resolve(self, source: Obj) -> R:
        """Asks the server which commit the source's ref names."""
        ...

    async def read(self, source: Obj, resolved: R, *, applied: str = "") -> CommitContents:
        """Returns what exactly this commit describes. ``applied``: the commit that runs."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadCommit:
    """Holds a commit as it was read last."""

    commit: str
    reading: str
    """Says how the commit was read: another path of the same commit describes something else."""
    objects: dict[Identity, DescribedObject]
    units: Sequence[SyncUnit]
    skipped: int
    """How many files and folders were left out."""
    history_rewritten: bool
    warnings: Sequence[FieldError]


class CommitReader(Generic[R]):
    """Reads commits for sources."""

    def __init__(self, git: Git[R], cluster: Cluster) -> None:
        self._git = git
        self._cluster = cluster
        self._commits: dict[str, ReadCommit] = {}
        self._broken: dict[str, tuple[str, str, ManifestInvalid]] = {}
        """Holds commits whose files are wrong, and how they were read: to read them again gives the same."""

    def forget(self, uid: str) -> None:
        """Drops what was read for a source that is gone."""
        self._commits.pop(uid, None)
        self._broken.pop(uid, None)

    async def read(self, source: Obj, resolved: R) -> ReadCommit:
        """Returns what the commit describes. Raises ManifestInvalid."""
        uid, reading = source["metadata"]["uid"], _kept_as(source)
        known = self._commits.get(uid)
        if known is not None and (known.commit, known.reading) == (resolved.commit, reading):
            return known
        if (broken := self._broken.get(uid)) and broken[:2] == (resolved.commit, reading):
            raise broken[2]
        applied = (source.get("status") or {}).get("lastAppliedCommit", "")
        try:
            contents = await self._git.read(source, resolved, applied=applied)
            left_out, warnings = _ruled(source, resolved.commit, contents.objects)
        except ManifestInvalid as error:
            self._broken[uid] = resolved.commit, reading, error
            raise
        objects = {}
        for identity, (obj, given) in _by_identity(contents.objects, source["metadata"]["namespace"]).items():
            sent = sent_by(source, obj)
            objects[identity] = DescribedObject(
                sent,
                sent,
                _digest(sent),
                given.written_as,
                identity in left_out,
                given.file,
                given.line,
                given.unit,
                given.random,
            )
        known = ReadCommit(
            commit=resolved.commit,
            reading=reading,
            objects=dict(sorted(objects.items())),
            units=contents.units,
            skipped=len(contents.left_out),
            history_rewritten=contents.history_rewritten,
            warnings=warnings,
        )
        self._commits[uid] = known
        return known

    async def neighbour(self, other: Obj, source: Obj, resolved: R | None) -> frozenset[Identity]:
        """Returns what ``other`` describes, for ``source``.

        For a suspended one nothing is asked. Then what it has applied counts, or what ``resolved`` has for it where both follow
        the same ref: a file that was moved there goes on running.
        """
        where = other["metadata"]["namespace"]
        if not other["spec"].get("suspend"):
            resolved = await self._git.resolve(other)
        elif resolved is None or any(other["spec"].get(key) != source["spec"].get(key) for key in ("url", "ref")):
            return frozenset(inventory_of(other))
        else:
            other = {**other, "spec": {**other["spec"], "credentials": source["spec"].get("credentials") or {}}}
        known = self._commits.get(other["metadata"]["uid"])
        if known is not None and (known.commit, known.reading) == (resolved.commit, _kept_as(other)):
            return frozenset(known.objects)
        return frozenset(identity_of(_in_namespace(one.obj, where)) for one in (await self._git.read(other, resolved)).objects)


def read_as(source: Obj) -> str:
    """Returns a digest of what besides the commit decides what is read."""
    spec = source["spec"]
    return digest_of([spec.get("path", ""), spec.get("ignore") or [], spec.get("verify")])


def is_new_commit(source: Obj, commit: str) -> bool:
    """True if the commit was not applied before, or not as the source says now."""
    status, reading = source.get("status") or {}, read_as(source)
    return commit != status.get("lastAppliedCommit") or reading != status.get("lastAppliedAs", reading)


def _ruled(source: Obj, commit: str, objects: Sequence[Described]) -> tuple[set[Identity], list[FieldError]]:
    """Returns the objects that their marks leave out, and the warnings. Raises ManifestInvalid for refusals in a new commit.

    A commit that a node of an earlier release has applied stays in force, without its refused objects.
    """
    left_out: set[Identity] = set()
    refusals: list[FieldError] = []
    warnings: list[FieldError] = []
    for described, ruling in zip(objects, rulings(objects), strict=True):
        refusals += ruling.refusals
        warnings += ruling.warnings
        if ruling.is_left_out or ruling.refusals:
            left_out.add(identity_of(_in_namespace(described.obj, source["metadata"]["namespace"])))
    if refusals and is_new_commit(source, commit):
        raise ManifestInvalid(refusals, hint=NOTHING_APPLIED)
    return left_out, [error._replace(message=f"refused in the next commit: {error.message}") for error in refusals] + warnings


def _kept_as(source: Obj) -> str:
    """A writer chooses its source's uid, and its server the commit's name. So a kept commit names repository and namespace."""
    return digest_of([read_as(source), source["spec"].get("url"), source["metadata"]["namespace"], syncs_as_editor(source)])


def _by_identity(objects: Sequence[Described], namespace: str) -> dict[Identity, tuple[Obj, Described]]:
    """Returns the objects by identity.

    Raises ManifestInvalid for an object that is there twice, also if both are equal, and for one outside of ``namespace``.

    An account that may write a source may write in its namespace; the account that applies it may be allowed more.
    """
    found: dict[Identity, tuple[Obj, Described]] = {}
    errors = []
    for one in objects:
        obj = _in_namespace(one.obj, namespace)
        identity = identity_of(obj)
        if identity[1] != namespace:
            message = f"{named(identity)} is not in namespace {namespace}: a GitSource writes nothing outside of its own"
            errors.append(FieldError("", message, one.file, one.line))
        if known := found.get(identity):
            first = known[1]
            errors.append(FieldError("", f"{named(identity)} is described in {first.file}:{first.line}, too", one.file, one.line))
        found[identity] = obj, one
    if errors:
        raise ManifestInvalid(errors, hint=NOTHING_APPLIED)
    return found


def _in_namespace(obj: Obj, namespace: str) -> Obj:
    """Returns the object in the source's namespace unless it names another, without what an API noted in an exported manifest."""
    metadata = {key: obj["metadata"][key] for key in GIVEN if key in obj["metadata"]}
    if is_namespaced(obj["kind"]):
        metadata["namespace"] = metadata.get("namespace") or namespace
    return {**obj, "metadata": metadata}


def _digest(obj: Obj) -> str:
    """The status shows this digest, and readers could test guesses against it. So it covers no secret."""
    return digest_of(obj["metadata"] if obj["kind"] == "Secret" else masked(obj))
