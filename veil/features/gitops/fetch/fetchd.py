"""Fetches and builds one commit, as a child process (``python -m veil.features.gitops.fetch.fetchd``).

Reads one request from standard input up to its end, writes one answer to standard output, and ends. A hostile server or hostile
YAML can hurt this process only. Its parent ends it at the deadline.
"""

import contextlib
import errno
import resource
import signal
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec
from dulwich.objects import Commit, ObjectID
from dulwich.repo import Repo

from veil import errors
from veil.base.processes import child
from veil.base.types import Secret
from veil.errors import (
    FieldError,
    LimitExceeded,
    ManifestInvalid,
    RefNotFound,
    RenderFailed,
    RewriteNeedsConfirmation,
    StorageUnavailable,
    VeilError,
)
from veil.features.gitops.fetch import partial_clone, signatures, transport
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.answers import Keeping
from veil.features.gitops.fetch.commits import CommitTree
from veil.features.gitops.fetch.downloads import Downloads
from veil.features.gitops.fetch.redaction import redacted
from veil.features.gitops.fetch.refs import BRANCHES, TAGS, ResolvedRef
from veil.features.gitops.fetch.rendering import BuildScope, RenderedFolder, render
from veil.features.gitops.flux.inputs import StoredWanted
from veil.features.gitops.render.programs import RenderPrograms
from veil.features.gitops.unforeseen import as_veil_error

ANSWER_MAX_BYTES = 64 << 20
ONLY_COMMITS = "tree:0"
HISTORY_SHARE = 1 / 16
"""What share of the disk limit the history since the commit that runs may take."""


@dataclass(frozen=True, slots=True)
class AppliedCommit:
    """Names the commit that runs, which a new one has to continue."""

    commit: str = ""
    """It is empty if none runs."""
    ref: str = ""
    """This ref led to the commit; it is empty if that is not known."""
    confirmed: bool = False
    """True if a person has let a signed branch be rewritten to the new commit."""


@dataclass(frozen=True, slots=True)
class FetchLimits:
    """Says how much time, memory and disk the child may use."""

    deadline_s: float = 120.0
    memory_bytes: int = 512 << 20
    disk_bytes: int = 1 << 30


class FetchRequest(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """Holds the parent's request."""

    remote: Remote
    resolved: ResolvedRef
    folder: str
    """The child puts the repository into this empty folder. The parent deletes it."""
    scope: BuildScope
    verify: signatures.Policy | None
    applied: AppliedCommit
    limits: FetchLimits
    keeping: Keeping | None = None


class FetchFailure(msgspec.Struct, frozen=True):
    """Carries an error of :mod:`veil.errors`."""

    reason: str
    message: str
    hint: str
    fields: list[FieldError]

    @classmethod
    def of(cls, error: VeilError, remote: Remote) -> FetchFailure:
        fields = error.errors if isinstance(error, ManifestInvalid) else []
        return cls(error.reason, redacted(error.message, remote.credentials), redacted(error.hint, remote.credentials), fields)

    def error(self) -> VeilError:
        """Returns the error as it was raised in the child."""
        if self.fields:
            return (RenderFailed if self.reason == RenderFailed.__name__ else ManifestInvalid)(self.fields, hint=self.hint)
        kind: type[VeilError] = getattr(errors, self.reason)
        return kind(self.message, hint=self.hint)


class FetchAnswer(RenderedFolder, kw_only=True):
    """Holds what the parent gets."""

    wants_stored: bool = False
    """True if nothing was built, because the build needs the namespace's ConfigMaps and Secrets."""
    signers: list[str] = []
    """Names the signers of what had to be signed."""
    history_rewritten: bool = False
    """True if the branch does not continue the commit that runs."""
    failure: FetchFailure | None = None


def main() -> int:
    """Answers the one request."""
    requests, answers = child.take_pipes()
    child.harden(shows_files=True)  # ssh reads the private key from this process
    request = decode(requests.read())
    _limit(request)
    try:
        data = msgspec.json.encode(_answer(request))
        if len(data) > ANSWER_MAX_BYTES:
            raise LimitExceeded(
                f"the commit's objects take more than {ANSWER_MAX_BYTES >> 20} MB", hint="divide it into several sources"
            )
    except StoredWanted:
        data = msgspec.json.encode(FetchAnswer(wants_stored=True))
    except VeilError as error:
        data = _failed(request, error)
    except MemoryError:
        data = _failed(request, out_of_memory(request))
    except OSError as error:
        data = _failed(request, _disk(request, error))
    except Exception as error:  # noqa: BLE001 - its words may quote a decrypted file
        data = _failed(request, as_veil_error(error))
    with contextlib.suppress(BrokenPipeError):
        rest = memoryview(data)
        while rest:
            rest = rest[answers.write(rest) :]
    return 0


def encode(request: FetchRequest) -> bytes:
    """Returns the request for the child's standard input, the one place where credentials are written out."""
    return msgspec.json.encode(request, enc_hook=_reveal)


def decode(data: bytes) -> FetchRequest:
    """Returns what :func:`encode` wrote."""
    return msgspec.json.decode(data, type=FetchRequest, dec_hook=_conceal)


def _reveal(value: object) -> object:
    assert isinstance(value, Secret)
    return value.reveal().decode("latin-1")


def _conceal(kind: type, value: Any) -> object:
    assert kind is Secret
    return Secret(value.encode("latin-1"))


def _answer(request: FetchRequest) -> FetchAnswer:
    resolved = request.resolved
    folder = Path(request.folder)
    repository, fetcher = _repository(request)
    with contextlib.closing(repository):
        commit = _commit(repository, resolved)
        signers = signatures.verify(request.verify, repository, resolved, folder) if request.verify else []
        moved_tag = request.verify is not None and resolved.ref.startswith(TAGS) and resolved.ref == request.applied.ref
        must_continue = moved_tag or resolved.ref.startswith(BRANCHES)
        rewritten = bool(request.applied.commit) and must_continue and not _continues(request)
        if rewritten and request.verify and not request.applied.confirmed:
            raise RewriteNeedsConfirmation(
                f"{resolved.ref.removeprefix(BRANCHES).removeprefix(TAGS)} was rewritten:"
                f" {resolved.commit[:12]} does not continue {request.applied.commit[:12]}",
                hint="an old signature stays valid, so you have to confirm this commit",
            )
        tree = CommitTree(repository.object_store, commit.tree, fetcher.bring if fetcher else None)
        remote = request.remote
        with Downloads(
            remote.hosts, folder, (remote, resolved), keeping=request.keeping, deadline_s=request.limits.deadline_s
        ) as servers:
            rendered = render(tree, request.scope, servers, RenderPrograms(memory_bytes=request.limits.memory_bytes))
        return FetchAnswer(**msgspec.structs.asdict(rendered), signers=signers, history_rewritten=rewritten)


def _repository(request: FetchRequest) -> tuple[Repo, partial_clone.FileFetcher | None]:
    """Returns a repository that has the commit, and a fetcher for its files unless they are there already."""
    remote = request.remote
    resolved = request.resolved
    if remote.parts.scheme == "file":
        return Repo(remote.path), None
    repository = Repo.init_bare(Path(request.folder) / "commit", mkdir=True)
    return repository, partial_clone.fetch(remote, repository, resolved.tag or resolved.commit, request.scope.path)


def _commit(repository: Repo, resolved: ResolvedRef) -> Commit:
    try:
        commit = repository[resolved.commit.encode()]
    except KeyError:
        raise errors.CommitGone(f"the repository has no commit {resolved.commit}", hint="Veil resolves the ref again") from None
    if not isinstance(commit, Commit):
        raise RefNotFound(
            f"{resolved.ref or resolved.commit} is not a commit", hint="name a branch, a tag of a commit, or a commit"
        )
    return commit


def _continues(request: FetchRequest) -> bool:
    """True if the commit that runs is an ancestor of the new one.

    The server is told that the old commit is here, and sends only the newer ones. If the old one is an ancestor, a path through
    the new commits ends at it. A server that does not know the old one sends everything, so that fetch has a size limit.
    """
    remote = request.remote
    new = ObjectID(request.resolved.commit.encode())
    old = ObjectID(request.applied.commit.encode())
    if remote.parts.scheme == "file":
        repository = Repo(remote.path)
    else:
        repository = Repo.init_bare(Path(request.folder) / "history", mkdir=True)
        limit = int(request.limits.disk_bytes * HISTORY_SHARE)
        wanted = request.resolved.tag or request.resolved.commit
        try:
            transport.fetch(remote, repository, wanted, have=request.applied.commit, leave=ONLY_COMMITS, at_most_bytes=limit)
        except LimitExceeded:
            return False
    with contextlib.closing(repository):
        todo = [new]
        seen = {new}
        while todo:
            if (id_ := todo.pop()) == old:
                return True
            with contextlib.suppress(KeyError):  # older than what was sent
                commit = repository.object_store[id_]
                assert isinstance(commit, Commit)
                todo += [parent for parent in commit.parents if parent not in seen]
                seen.update(commit.parents)
    return False


def _limit(request: FetchRequest) -> None:
    """Limits this process, so that too much memory raises MemoryError, and too large a file raises OSError."""
    resource.setrlimit(resource.RLIMIT_DATA, (request.limits.memory_bytes, request.limits.memory_bytes))
    resource.setrlimit(resource.RLIMIT_FSIZE, (request.limits.disk_bytes, request.limits.disk_bytes))
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)


def _disk(request: FetchRequest, error: OSError) -> VeilError:
    if error.errno == errno.EFBIG:
        return _too_large(f"{request.limits.disk_bytes >> 20} MB on disk")
    return StorageUnavailable(f"the commit cannot be kept while it is read: {error.strerror}", hint="check the disk of this node")


def out_of_memory(request: FetchRequest) -> LimitExceeded:
    """Returns the error for a lack of memory, which the child reports, or its parent if a library did not survive it."""
    return _too_large(f"{request.limits.memory_bytes >> 20} MB of memory")


def _too_large(limit: str) -> LimitExceeded:
    return LimitExceeded(
        f"fetching and building the commit took more than {limit}",
        hint="keep large files out of the repository, or switch on uploadpack.allowFilter at its server",
    )


def _failed(request: FetchRequest, error: VeilError) -> bytes:
    return msgspec.json.encode(FetchAnswer(failure=FetchFailure.of(error, request.remote)))


if __name__ == "__main__":
    sys.exit(main())
