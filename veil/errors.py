"""Defines Veil's one tree of errors. Each leaf says whether a retry can help and which exit code the CLI ends with.

::

    VeilError
    ├── InvalidInput          exit 1   what the user gave is wrong: says what, where, what to do
    │   ├── ManifestInvalid            one or more field errors of a manifest
    │   │   └── RenderFailed           the same, where a chart, a base or a stored object has a part in it
    │   ├── ConfigInvalid              a VEIL_* setting or a command line
    │   └── LimitExceeded              a named limit
    ├── Refused               exit 1   understood, and not done
    │   ├── NotFound
    │   ├── AlreadyExists
    │   ├── Conflict                   another writer changed it first (generation, sequence, resourceVersion)
    │   │   ├── NotYet                 the registry accepts it later
    │   │   └── CommitGone             the repository's server no longer gives the commit that was resolved
    │   ├── Forbidden
    │   ├── AuthenticationFailed       a Git server does not accept the credentials
    │   ├── RepositoryNotFound
    │   ├── RefNotFound                the repository has no such branch, tag or version
    │   ├── RewriteNeedsConfirmation   a source that requires signatures went back behind the commit that runs
    │   ├── ApplyFailed                some objects of a commit could not be written
    │   ├── RemovalFailed              some objects that are not in Git any more are still there
    │   ├── RemovalWaits               another source that may describe them cannot be read
    │   ├── StepWaits                  a step of a sync is not healthy yet, so later ones wait
    │   ├── StepFailed                 a step of a sync has failed, so later ones are not applied
    │   ├── RestoreNeedsConfirmation   a restore would put an empty or a foreign copy over data
    │   └── PruneNeedsConfirmation     a commit would remove so much that a person has to agree
    ├── Unavailable           exit 2   a part is down: a retry can help
    │   ├── ChainUnavailable
    │   │   └── ChainStands            it needs a block, and the chain makes none: nothing was sent
    │   ├── MeshUnavailable
    │   │   ├── ProtocolUnserved       a peer does not know the request
    │   │   └── CopyRefused            a member has no room for another content of this node
    │   ├── NodeUnavailable            the node's API
    │   │   └── Unanswered             it was asked to change something, and may have done so
    │   ├── FheUnavailable             evaluator, keys or quorum
    │   │   └── ClassUnreachable       the evaluator here gives other bits than the epoch's
    │   ├── RuntimeUnavailable
    │   ├── StorageUnavailable         this node's disk does not accept writes
    │   ├── RequestFailed              an HTTP server that another party named cannot be reached, or breaks off
    │   ├── GitUnavailable             a Git server cannot be reached, or breaks off
    │   └── DeadlineExceeded
    │       ├── NotSeenYet             it is done, and this node has not read it from the chain yet
    │       ├── PartlyDone             a step of a write has taken effect, and a later one has failed
    │       └── FetchTimeout           a Git server was too slow
    ├── Untrusted             exit 3   something signed, hashed or encrypted is not what it claims
    │   ├── WireInvalid                not canonical, unknown, oversize
    │   ├── SignatureInvalid
    │   │   └── SignatureRefused       a commit or tag is not signed by one of the keys of its source
    │   ├── CertificateUntrusted       a Git server's TLS certificate
    │   ├── HostKeyUnknown             a Git server's ssh key is not pinned
    │   ├── HostKeyChanged             a Git server's ssh key is not the one that is pinned
    │   ├── DigestMismatch
    │   ├── HeadMismatch               events and head() disagree: a gap, or an RPC that lies
    │   └── CiphertextInvalid
    │       ├── PartialInvalid         one member's partial decryption is not of the asked form
    │       └── DecryptionDisputed     partial decryptions contradict each other
    ├── RuntimeFailed         exit 1   a container runtime did what it was asked and failed
    │   ├── ImageUnavailable
    │   └── ContainerFailed
    │       └── PreparationFailed      the node could not prepare a start: nothing of the container has run
    └── InternalError         exit 1   an unforeseen failure: a defect of Veil
"""

from collections.abc import Iterable
from typing import ClassVar, NamedTuple


def did_you_mean(word: str, known: Iterable[str]) -> str:
    """Returns the start of a hint that names the nearest of ``known``; empty if none is near."""
    from difflib import get_close_matches

    matches = get_close_matches(word, set(known) - {word}, n=1, cutoff=0.65)  # two of three letters are near enough
    return f"did you mean {matches[0]}? " if matches else ""


class VeilError(Exception):
    """The base of all errors. ``hint`` says what the reader can do next; it is printed on a line of its own.

    ``field`` names the argument that was wrong, if the code that raised the error knows it.
    """

    exit_code: ClassVar[int] = 1
    retryable: ClassVar[bool] = False
    field: str = ""

    def __init__(self, message: str, *, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint

    @property
    def reason(self) -> str:
        """The stable identifier used in conditions and logs."""
        return type(self).__name__


class InvalidInput(VeilError):
    """What the user gave is wrong."""


class FieldError(NamedTuple):
    """Describes one mistake in a manifest: where it is and what it should be."""

    path: str
    message: str
    file: str = ""
    line: int = 0

    def __str__(self) -> str:
        location = ":".join(str(part) for part in (self.file, self.line) if part)
        return ": ".join(part for part in (location, self.path, self.message) if part)


class ManifestInvalid(InvalidInput):
    """A manifest has one or more wrong fields. ``errors`` has them all, in the order of the file."""

    def __init__(self, errors: list[FieldError], *, hint: str = "") -> None:
        super().__init__("\n".join(str(error) for error in errors), hint=hint)
        self.errors = errors


class RenderFailed(ManifestInvalid):
    """A commit that depends on something outside of it cannot be rendered. That may change without a new commit."""

    retryable = True


class ConfigInvalid(InvalidInput):
    """A setting or an argument is wrong."""


class LimitExceeded(InvalidInput):
    """A named limit was exceeded."""


class Refused(VeilError):
    """The request was understood, and not carried out."""


class NotFound(Refused):
    """The object does not exist."""

    missing: tuple[str, str] | None = None
    """The plural and the name, if it is an object of the API."""

    @classmethod
    def of_object(cls, resource: str, name: str, *, hint: str = "") -> NotFound:
        """Returns the error in kubectl's words. ``resource`` is a plural, with or without its group."""
        error = cls(f'{resource} "{name}" not found', hint=hint)
        error.missing = resource.partition(".")[0], name
        return error


class AlreadyExists(Refused):
    """An object of that name is there already."""


class Conflict(Refused):
    """Another writer changed the object first: read it again, then decide."""

    is_overtaken: bool = False
    """True if another write of the same object came first, so that the same change may succeed on top of it."""

    @classmethod
    def overtaken(cls, message: str, *, hint: str = "") -> Conflict:
        """Returns a conflict that :attr:`is_overtaken`."""
        error = cls(message, hint=hint)
        error.is_overtaken = True
        return error


class NotYet(Conflict):
    """The registry accepts the same request later: from ``at_s`` on, in Unix time."""

    at_s: int = 0


class CommitGone(Conflict):
    """The branch was moved after it was resolved, and its server does not serve the old commit."""

    retryable = True


class Forbidden(Refused):
    """The caller may not do this."""


class AuthenticationFailed(Refused):
    """A Git server does not accept the credentials, or redirects to a login page."""


class RepositoryNotFound(Refused):
    """The Git server has no such repository, or does not show it to these credentials."""


class RefNotFound(Refused):
    """The repository has no such branch, tag or version. The message names some that it has."""


class RewriteNeedsConfirmation(Refused):
    """A source that requires signatures went back behind the commit that runs.

    An old signature stays valid, so a person has to agree.
    """


class ApplyFailed(Refused):
    """Some objects of a commit could not be written. The next sync goes on with them."""

    retryable = True


class RemovalFailed(Refused):
    """Some objects that are not in Git any more are still there. The next sync goes on with them."""

    retryable = True


class RemovalWaits(Refused):
    """Another source may describe what is to be removed, and its newest commit cannot be read."""


class StepWaits(Refused):
    """A step of a sync is not healthy yet, so later ones wait."""

    retryable = True


class StepFailed(Refused):
    """A step of a sync has failed, or is overdue, so later ones are not applied."""


class RestoreNeedsConfirmation(Refused):
    """A restore would put an empty or a foreign copy over data, so a person has to agree. Nothing was changed."""


class PruneNeedsConfirmation(Refused):
    """A commit would remove so many objects, or such data, that a person has to agree. Nothing of it was applied."""


class Unavailable(VeilError):
    """A component is down or slow."""

    exit_code = 2
    retryable = True


class ChainUnavailable(Unavailable):
    """No RPC endpoint answers."""


class ChainStands(ChainUnavailable):
    """A change needs a block, and the chain makes none. The change was not sent, and never takes effect."""


class MeshUnavailable(Unavailable):
    """A peer, or the whole mesh, cannot be reached."""


class ProtocolUnserved(MeshUnavailable):
    """A peer has answered that it does not know a request, as one of an earlier release does."""


class CopyRefused(MeshUnavailable):
    """A member keeps no more contents of this node: its disk, or this node's share of it, is full."""


class NodeUnavailable(Unavailable):
    """The node's API does not answer."""


class Unanswered(NodeUnavailable):
    """The node's API was asked to change something and has not answered: whether it did is not known."""


class FheUnavailable(Unavailable):
    """The evaluator, the epoch's keys or the quorum is missing."""


class ClassUnreachable(FheUnavailable):
    """No engine of this machine gives the epoch's known answer."""


class RuntimeUnavailable(Unavailable):
    """The container runtime does not answer."""


class StorageUnavailable(Unavailable):
    """This node's own database does not accept writes: the disk is full, gone or read-only."""


class RequestFailed(Unavailable):
    """An HTTP server that another party named cannot be reached, or breaks off."""


class GitUnavailable(Unavailable):
    """A Git server cannot be reached, or does not finish its answer."""


class DeadlineExceeded(Unavailable):
    """No answer came in time."""


class NotSeenYet(DeadlineExceeded):
    """What was asked is on the chain, and this node has not read it there yet: nothing has to be repeated."""


class PartlyDone(DeadlineExceeded):
    """A step of a write has taken effect, and a later one has failed. Clients treat it as an unknown outcome."""


class FetchTimeout(DeadlineExceeded):
    """A Git server gave no answer in time, or not all of it."""


class Untrusted(VeilError):
    """Something is not what it claims to be."""

    exit_code = 3


class WireInvalid(Untrusted):
    """The bytes are not a canonical message of a known type and version."""


class SignatureInvalid(Untrusted):
    """A signature does not verify, or is by the wrong key."""


class SignatureRefused(SignatureInvalid):
    """A commit or tag is not signed by one of the keys that its source names."""


class CertificateUntrusted(Untrusted):
    """A Git server's certificate is not from a trusted authority, or is for another name."""


class HostKeyUnknown(Untrusted):
    """No ssh key is pinned for this Git server."""


class HostKeyChanged(Untrusted):
    """A Git server's ssh key is not the pinned one."""


class DigestMismatch(Untrusted):
    """A content does not match the digest by which it was requested."""


class HeadMismatch(Untrusted):
    """The events seen and the registry's head() disagree."""


class CiphertextInvalid(Untrusted):
    """A ciphertext has the wrong length, epoch or key."""


class PartialInvalid(CiphertextInvalid):
    """A partial decryption does not have the requested form. ``member`` is the 1-based index of the member that sent it."""

    def __init__(self, message: str, *, member: int = 0, hint: str = "") -> None:
        super().__init__(message, hint=hint)
        self.member = member


class DecryptionDisputed(CiphertextInvalid):
    """Partial decryptions of the right form contradict each other: a member lies, and it is not known which."""


class RuntimeFailed(VeilError):
    """The container runtime was reached and the operation failed."""


class ImageUnavailable(RuntimeFailed):
    """The image is not available. Statuses show the message, so it has Veil's own words and never a runtime's."""

    retryable = True


class ContainerFailed(RuntimeFailed):
    """Creating, starting or stopping a container failed."""

    retryable = True


class PreparationFailed(ContainerFailed):
    """The node's own preparation of a start failed, so it does not count as a run of the container."""


class InternalError(VeilError):
    """Something failed in an unforeseen way. The work is tried again."""

    retryable = True
