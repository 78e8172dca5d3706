"""The child process that fetches and builds one commit (``python -m veil.gitops.fetch.fetchd``).

Reads one question from standard input up to its end, writes one answer to standard output, and ends. A hostile server or hostile
YAML can hurt this process only. Its parent ends it at the deadline.
"""

import contextlib
import errno
import resource
import signal
import sys
from pathlib import Path
from typing import Any

import msgspec
from dulwich.objects import Commit, ObjectID
from dulwich.repo import Repo

from veil import child, errors
from veil.errors import (
    FieldError,
    LimitExceeded,
    ManifestInvalid,
    RefNotFound,
    RewriteNeedsConfirmation,
    StorageUnavailable,
    VeilError,
)
from veil.gitops.build.objects import Built, build, left_out
from veil.gitops.fetch import partial_clone, signatures, transport
from veil.gitops.fetch.address import Remote
from veil.gitops.fetch.commits import CommitTree
from veil.gitops.fetch.redaction import redacted
from veil.gitops.fetch.refs import BRANCHES, TAGS, ResolvedRef
from veil.types import Secret

ANSWER_MAX_BYTES = 64 << 20
ONLY_COMMITS = "tree:0"
HISTORY_SHARE = 1 / 16
"""Of the disk, for what is new since the commit that runs."""


class FetchRequest(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """What the parent wants."""

    remote: Remote
    resolved: ResolvedRef
    folder: str
    """For the repository, empty. The parent deletes it."""
    path: str
    ignore: list[str]
    namespace: str
    verify: signatures.Policy | None
    applied: str
    """The commit that runs; empty for none."""
    applied_ref: str
    """What it was found by; empty where that is not known."""
    confirmed: bool
    """A person has let a signed branch be rewritten to this commit."""
    memory_bytes: int
    disk_bytes: int


class FetchFailure(msgspec.Struct, frozen=True):
    """An error of :mod:`veil.errors`."""

    reason: str
    message: str
    hint: str
    fields: list[FieldError]

    @classmethod
    def of(cls, error: VeilError, remote: Remote) -> "FetchFailure":
        fields = error.errors if isinstance(error, ManifestInvalid) else []
        return cls(error.reason, redacted(error.message, remote.credentials), redacted(error.hint, remote.credentials), fields)

    def error(self) -> VeilError:
        """As it was raised in the child."""
        if self.fields:
            return ManifestInvalid(self.fields, hint=self.hint)
        kind: type[VeilError] = getattr(errors, self.reason)
        return kind(self.message, hint=self.hint)


class FetchAnswer(msgspec.Struct, kw_only=True):
    """What the parent gets."""

    objects: list[Built] = []
    left_out: list[str] = []
    """Files and folders that were not read (ignored, hidden or submodules), and objects of kinds that are not needed here."""
    signers: list[str] = []
    """Who signed what had to be signed."""
    history_rewritten: bool = False
    """The branch no longer continues the commit that runs."""
    failure: FetchFailure | None = None


def main() -> int:
    """Answers the one question."""
    questions, answers = child.take_pipes()
    child.harden(shows_files=True)  # ssh reads the private key from this process
    question = decode(questions.read())
    _limit(question)
    try:
        data = msgspec.json.encode(_answer(question))
        if len(data) > ANSWER_MAX_BYTES:
            raise LimitExceeded(
                f"the commit's objects take more than {ANSWER_MAX_BYTES >> 20} MB", hint="divide it into several sources"
            )
    except VeilError as error:
        data = _failed(question, error)
    except MemoryError:
        data = _failed(question, out_of_memory(question))
    except OSError as error:
        data = _failed(question, _disk(question, error))
    with contextlib.suppress(BrokenPipeError):
        rest = memoryview(data)
        while rest:
            rest = rest[answers.write(rest) :]
    return 0


def encode(question: FetchRequest) -> bytes:
    """For the child's standard input, the one place where credentials are written out."""
    return msgspec.json.encode(question, enc_hook=_reveal)


def decode(data: bytes) -> FetchRequest:
    """What :func:`encode` wrote."""
    return msgspec.json.decode(data, type=FetchRequest, dec_hook=_conceal)


def _reveal(value: object) -> object:
    assert isinstance(value, Secret)
    return value.reveal().decode("latin-1")


def _conceal(kind: type, value: Any) -> object:
    assert kind is Secret
    return Secret(value.encode("latin-1"))


def _answer(question: FetchRequest) -> FetchAnswer:
    resolved, folder = question.resolved, Path(question.folder)
    repository, rest = _repository(question)
    with contextlib.closing(repository):
        commit = _commit(repository, resolved)
        signers = signatures.verify(question.verify, repository, resolved, folder) if question.verify else []
        moved_tag = question.verify is not None and resolved.ref.startswith(TAGS) and resolved.ref == question.applied_ref
        held = moved_tag or resolved.ref.startswith(BRANCHES)
        rewritten = bool(question.applied) and held and not _continues(question)
        if rewritten and question.verify and not question.confirmed:
            raise RewriteNeedsConfirmation(
                f"{resolved.ref.removeprefix(BRANCHES).removeprefix(TAGS)} was rewritten:"
                f" {resolved.commit[:12]} does not continue {question.applied[:12]}",
                hint="an old signature stays valid, so a person has to confirm this commit",
            )
        tree = CommitTree(repository.object_store, commit.tree, rest.bring if rest else None)
        needless: list[str] = []
        return FetchAnswer(
            objects=build(
                tree,
                question.path,
                ignore=question.ignore,
                namespace=question.namespace,
                needless=lambda error: needless.append(str(error)),
            ),
            left_out=[*left_out(tree, question.path, ignore=question.ignore), *needless],
            signers=signers,
            history_rewritten=rewritten,
        )


def _repository(question: FetchRequest) -> tuple[Repo, partial_clone.FileFetcher | None]:
    """One that has the commit, and what brings its files unless they are there."""
    remote, resolved = question.remote, question.resolved
    if remote.parts.scheme == "file":
        return Repo(remote.path), None
    repository = Repo.init_bare(Path(question.folder) / "commit", mkdir=True)
    return repository, partial_clone.fetch(remote, repository, resolved.tag or resolved.commit, question.path)


def _commit(repository: Repo, resolved: ResolvedRef) -> Commit:
    try:
        commit = repository[resolved.commit.encode()]
    except KeyError:
        raise errors.CommitGone(f"the repository has no commit {resolved.commit}", hint="it is resolved again") from None
    if not isinstance(commit, Commit):
        raise RefNotFound(f"{resolved.ref or resolved.commit} is no commit", hint="name a branch, a tag of a commit, or a commit")
    return commit


def _continues(question: FetchRequest) -> bool:
    """Whether the commit that runs is an ancestor of the new one.

    The server is told that the old one is here, and sends what the new one has more. Where the old one is an ancestor, a way
    through the new commits ends at it. A server that does not know the old one any more sends everything: that is not waited for.
    """
    remote, new, old = question.remote, ObjectID(question.resolved.commit.encode()), ObjectID(question.applied.encode())
    if remote.parts.scheme == "file":
        repository = Repo(remote.path)
    else:
        repository = Repo.init_bare(Path(question.folder) / "history", mkdir=True)
        limit = int(question.disk_bytes * HISTORY_SHARE)
        wanted = question.resolved.tag or question.resolved.commit
        try:
            transport.fetch(remote, repository, wanted, have=question.applied, leave=ONLY_COMMITS, at_most_bytes=limit)
        except LimitExceeded:
            return False
    with contextlib.closing(repository):
        todo, seen = [new], {new}
        while todo:
            if (id_ := todo.pop()) == old:
                return True
            with contextlib.suppress(KeyError):  # older than what was sent
                commit = repository.object_store[id_]
                assert isinstance(commit, Commit)
                todo += [parent for parent in commit.parents if parent not in seen]
                seen.update(commit.parents)
    return False


def _limit(question: FetchRequest) -> None:
    """More memory is a MemoryError, a larger file an OSError."""
    resource.setrlimit(resource.RLIMIT_DATA, (question.memory_bytes, question.memory_bytes))
    resource.setrlimit(resource.RLIMIT_FSIZE, (question.disk_bytes, question.disk_bytes))
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)


def _disk(question: FetchRequest, error: OSError) -> VeilError:
    if error.errno == errno.EFBIG:
        return _too_large(f"{question.disk_bytes >> 20} MB on disk")
    return StorageUnavailable(f"the commit cannot be kept while it is read: {error.strerror}", hint="see the disk of this node")


def out_of_memory(question: FetchRequest) -> LimitExceeded:
    """The child says it, or its parent where a library did not survive it."""
    return _too_large(f"{question.memory_bytes >> 20} MB of memory")


def _too_large(limit: str) -> LimitExceeded:
    return LimitExceeded(
        f"fetching and building the commit took more than {limit}",
        hint="keep large files out of the repository, or switch on uploadpack.allowFilter at its server",
    )


def _failed(question: FetchRequest, error: VeilError) -> bytes:
    return msgspec.json.encode(FetchAnswer(failure=FetchFailure.of(error, question.remote)))


if __name__ == "__main__":
    sys.exit(main())
