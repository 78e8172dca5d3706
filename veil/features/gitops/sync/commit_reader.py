"""Reads what a commit describes. One invalid object stops the whole commit.

What was read is kept for each source, since most intervals find the same commit.
"""

import asyncio
import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Generic, Protocol, TypeVar

from veil.base.types import Obj
from veil.errors import FieldError, ManifestInvalid
from veil.features.gitops.build.random_values import without_random
from veil.features.gitops.build.units import SyncUnit
from veil.features.gitops.owner import Identity
from veil.features.gitops.render.secrecy import remark_without, without_secrets
from veil.features.gitops.status import digest_of, display_name, inventory_of
from veil.features.gitops.sync.cluster import Cluster
from veil.features.gitops.sync.order.stored_hooks import with_stored_hooks
from veil.features.gitops.sync.plan import DescribedObject
from veil.model.manifest.fates.verdicts import Judged, rulings
from veil.model.manifest.schemas import identity_of, is_namespaced
from veil.model.manifest.validation.credentials import masked
from veil.model.manifest.validation.editors import sent_by, syncs_as_editor
from veil.model.manifest.validation.pod_security import ENFORCE, PRIVILEGED

NOTHING_APPLIED = "nothing of this commit was applied"
GIVEN = ("name", "namespace", "labels", "annotations")
"""These are the fields of ``metadata`` that a repository may set."""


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
    """Holds what a commit describes (:class:`veil.features.gitops.fetch.fetchd.FetchAnswer`)."""

    @property
    def objects(self) -> Sequence[Described]: ...

    @property
    def units(self) -> Sequence[SyncUnit]: ...

    @property
    def warnings(self) -> Sequence[FieldError]: ...

    @property
    def secrets(self) -> Collection[str]: ...

    @property
    def fresh_s(self) -> float | None: ...

    @property
    def wants_stored(self) -> bool: ...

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
    """Reaches the repositories (:class:`veil.features.gitops.fetch.repositories.Repositories`).

    The classes of its errors are the status's reasons.
    """

    async def resolve(self, source: Obj) -> R:
        """Asks the server which commit the source's ref names."""
        ...

    async def read(
        self, source: Obj, resolved: R, *, applied: str = "", stored: Mapping[str, Obj] | None = None
    ) -> CommitContents:
        """Returns what exactly this commit describes. ``applied`` is the commit that was applied last."""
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
    secrets: Collection[str]
    expires_s: float
    """When charts, bases and stored objects are read again, by the event loop's clock."""


class CommitReader(Generic[R]):
    """Reads commits for sources."""

    def __init__(self, git: Git[R], cluster: Cluster) -> None:
        self._git = git
        self._cluster = cluster
        self._commits: dict[str, ReadCommit] = {}
        self._broken: dict[str, tuple[str, str, ManifestInvalid]] = {}
        """Holds each source's invalid commit, how it was read, and the error. Reading it again would give the same error."""

    def forget(self, uid: str) -> None:
        """Drops what was read for a source that is gone."""
        self._commits.pop(uid, None)
        self._broken.pop(uid, None)

    async def read(self, source: Obj, resolved: R) -> ReadCommit:
        """Returns what the commit describes. Raises ManifestInvalid."""
        uid = source["metadata"]["uid"]
        reading = _cache_key(source)
        known = self._commits.get(uid)
        now_s = asyncio.get_running_loop().time()
        if known is not None and (known.commit, known.reading) == (resolved.commit, reading) and now_s < known.expires_s:
            return known
        if (broken := self._broken.get(uid)) and broken[:2] == (resolved.commit, reading):
            raise broken[2]
        applied = (source.get("status") or {}).get("lastAppliedCommit", "")
        try:
            contents = await self._contents(source, resolved, applied)
        except ManifestInvalid as error:
            if not error.retryable:
                self._broken[uid] = resolved.commit, reading, error
            raise
        try:
            described, remarks = _without_own_namespace(contents.objects, source["metadata"]["namespace"])
            left_out, warnings = _apply_rulings(source, resolved.commit, described)
            by_identity = _by_identity(described, source["metadata"]["namespace"])
        except ManifestInvalid as error:
            refusal = ManifestInvalid([remark_without(cause, contents.secrets) for cause in error.errors], hint=error.hint)
            if contents.fresh_s is None:
                self._broken[uid] = resolved.commit, reading, refusal
            raise refusal from None
        objects = {}
        for identity, (obj, given) in by_identity.items():
            sent = sent_by(source, obj)
            objects[identity] = DescribedObject(
                sent,
                sent,
                _digest(without_random(sent, given.random), source),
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
            objects=dict(sorted(with_stored_hooks(objects, source).items())),
            units=contents.units,
            skipped=len(contents.left_out),
            history_rewritten=contents.history_rewritten,
            warnings=[*contents.warnings, *warnings, *remarks],
            secrets=contents.secrets,
            expires_s=math.inf if contents.fresh_s is None else now_s + contents.fresh_s,
        )
        self._commits[uid] = known
        return known

    def concealed(self, uid: str, message: str) -> str:
        """Returns a message about a source without the secrets of its commit."""
        return without_secrets(message, self._commits[uid].secrets) if uid in self._commits else message

    async def _contents(self, source: Obj, resolved: R, applied: str = "") -> CommitContents:
        """Reads a commit. The child process gets the namespace's Secrets only if a file of Flux asks for one."""
        contents = await self._git.read(source, resolved, applied=applied)
        if not contents.wants_stored:
            return contents
        stored = await self._cluster.contents(source["metadata"]["namespace"])
        return await self._git.read(source, resolved, applied=applied, stored=stored)

    async def neighbour(self, other: Obj, source: Obj, resolved: R | None) -> frozenset[Identity]:
        """Returns the objects that ``other`` describes, for the sync of ``source``.

        The server of a suspended source is not asked, and its inventory counts instead. But if both follow the same ref, its
        files are read from ``resolved``, so that an object whose file was moved there keeps running.
        """
        namespace = other["metadata"]["namespace"]
        if not other["spec"].get("suspend"):
            resolved = await self._git.resolve(other)
        elif resolved is None or any(other["spec"].get(key) != source["spec"].get(key) for key in ("url", "ref")):
            return frozenset(inventory_of(other))
        else:
            key = {"ageKey": (other["spec"].get("credentials") or {}).get("ageKey")}
            other = {**other, "spec": {**other["spec"], "credentials": (source["spec"].get("credentials") or {}) | key}}
        known = self._commits.get(other["metadata"]["uid"])
        if known is not None and (known.commit, known.reading) == (resolved.commit, _cache_key(other)):
            return frozenset(known.objects)
        return frozenset(
            identity_of(_in_namespace(described.obj, namespace)) for described in (await self._contents(other, resolved)).objects
        )


def read_as(source: Obj) -> str:
    """Returns a digest of the settings that decide, besides the commit, what is read."""
    spec = source["spec"]
    return digest_of([spec.get("path", ""), spec.get("ignore") or [], spec.get("verify")])


def is_new_commit(source: Obj, commit: str) -> bool:
    """True if the commit was not applied before, or not as the source says now."""
    status = source.get("status") or {}
    reading = read_as(source)
    return commit != status.get("lastAppliedCommit") or reading != status.get("lastAppliedAs", reading)


def _apply_rulings(source: Obj, commit: str, objects: Sequence[Described]) -> tuple[set[Identity], list[FieldError]]:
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


def _cache_key(source: Obj) -> str:
    """Returns a digest that says for which sources a cached commit is valid.

    A source's author chooses its uid, and its server chooses the commit's name. So the digest also covers the repository and the
    namespace.
    """
    spec = source["spec"]
    metadata = source["metadata"]
    reread_triggers = [(spec.get("credentials") or {}).get("ageKey"), (spec.get("request") or {}).get("at")]
    return digest_of([read_as(source), spec.get("url"), metadata["namespace"], syncs_as_editor(source), reread_triggers])


def _without_own_namespace(objects: Sequence[Described], namespace: str) -> tuple[list[Described], list[FieldError]]:
    """Returns the other objects, and warnings. Raises ManifestInvalid for a Namespace that would narrow what is allowed."""
    others = []
    warnings = []
    for given in objects:
        if identity_of(given.obj) != ("Namespace", "", namespace):
            others.append(given)
            continue
        labels = given.obj["metadata"].get("labels") or {}
        remark = FieldError(
            "", f"a sync does not change Namespace {namespace}: apply it with `veil apply`", given.file, given.line
        )
        if given.obj.get("spec") or labels.get(ENFORCE, PRIVILEGED) != PRIVILEGED:
            raise ManifestInvalid([remark], hint="take its spec and its level of Pod Security out of the repository")
        if labels or given.obj["metadata"].get("annotations"):
            warnings.append(remark)
    return others, warnings


def _by_identity(objects: Sequence[Described], namespace: str) -> dict[Identity, tuple[Obj, Described]]:
    """Returns the objects by identity.

    Raises ManifestInvalid for an object that is there twice, also if both are equal, and for one outside of ``namespace``.

    An account that may write a source may write in its namespace; the account that applies it may be allowed more.
    """
    by_identity: dict[Identity, tuple[Obj, Described]] = {}
    errors = []
    for described in objects:
        obj = _in_namespace(described.obj, namespace)
        identity = identity_of(obj)
        if identity[1] != namespace:
            message = f"{display_name(identity)} is not in namespace {namespace}: a GitSource writes nothing outside of its own"
            message += ", so follow this file from a GitSource there, or change its namespace"
            errors.append(FieldError("", message, described.file, described.line))
        if earlier := by_identity.get(identity):
            first = earlier[1]
            errors.append(
                FieldError(
                    "", f"{display_name(identity)} is described in {first.file}:{first.line}, too", described.file, described.line
                )
            )
        by_identity[identity] = obj, described
    if errors:
        raise ManifestInvalid(errors, hint=NOTHING_APPLIED)
    return by_identity


def _in_namespace(obj: Obj, namespace: str) -> Obj:
    """Returns the object in the source's namespace unless it names another, without what an API noted in an exported manifest."""
    metadata = {key: obj["metadata"][key] for key in GIVEN if key in obj["metadata"]}
    if is_namespaced(obj["kind"]):
        metadata["namespace"] = metadata.get("namespace") or namespace
    return {**obj, "metadata": metadata}


def _digest(obj: Obj, source: Obj) -> str:
    """Returns an object's digest for the status.

    Readers could test guesses against it. So it leaves out a Secret's data, and has the age key as its salt.
    """
    covered = obj["metadata"] if obj["kind"] == "Secret" else masked(obj)
    key = (source["spec"].get("credentials") or {}).get("ageKey")
    return digest_of([key, covered] if key else covered)
