"""Explains why a GitSource has not applied its newest commit."""

from veil.cli.diagnosis.explanations.causes import WAIT, Cause

_AGAIN = "Nothing: it is tried again with growing pauses. `veil gitops reconcile NAME` tries at once."
_CORRECT = "Correct it in the repository and push: the next commit is taken by itself."

SOURCES: dict[str, tuple[Cause, str, str]] = {
    "Progressing": (Cause.IN_PROGRESS, "A commit is being applied.", WAIT),
    "Suspended": (
        Cause.IN_PROGRESS,
        "It is suspended: nothing is fetched, applied, corrected or removed, and what runs goes on.",
        "Run `veil gitops resume NAME` when it is to go on.",
    ),
    "BeingDeleted": (
        Cause.IN_PROGRESS,
        "It is being deleted, and its deletionPolicy is Delete: it stays until the controller of a home node has removed what "
        "was applied from it.",
        "Wait until a home node of its namespace runs. To leave what was applied as it is, take the finalizer away: "
        """`kubectl patch gitsource NAME --type merge -p '{"metadata":{"finalizers":null}}'`.""",
    ),
    "Drifted": (
        Cause.COMMIT,
        "Objects differ from the commit, and its driftPolicy is Report. The message names them.",
        "Set them back, or change the repository, or set driftPolicy to Correct.",
    ),
    "GitUnavailable": (Cause.REPOSITORY, "The repository's server cannot be reached, or broke off.", _AGAIN),
    "FetchTimeout": (
        Cause.REPOSITORY,
        "The repository's server gave no answer in time, or not all of it.",
        "Nothing: it is tried again with growing pauses. If it stays so, set a longer spec.timeout.",
    ),
    "RepositoryNotFound": (
        Cause.REPOSITORY,
        "The server has no such repository, or does not show it to these credentials.",
        "Check spec.url, and what the account may read.",
    ),
    "RefNotFound": (
        Cause.REPOSITORY,
        "The repository has no such branch, tag or version; the message names some that it has. What runs goes on.",
        "Correct spec.ref, or push the branch again: it is found by itself.",
    ),
    "CommitGone": (Cause.REPOSITORY, "The branch moved while it was read, and the commit before is not to be had.", _AGAIN),
    "AuthenticationFailed": (
        Cause.REPOSITORY,
        "The server does not take the credentials, or wants some; a token may have ended.",
        "Apply the GitSource with new spec.credentials: they are used from the next sync on.",
    ),
    "CertificateUntrusted": (
        Cause.REPOSITORY,
        "The server's certificate is not by an authority that is trusted, or it is for another name.",
        "Put the authority's certificate into spec.credentials.ca, or correct spec.url.",
    ),
    "HostKeyUnknown": (
        Cause.REPOSITORY,
        "No key of this ssh server is known, so it could be anybody's.",
        "Put the server's keys into spec.credentials.knownHosts: ssh-keyscan shows them, its operator confirms them.",
    ),
    "HostKeyChanged": (
        Cause.REPOSITORY,
        "The ssh server has another key than the known ones: its operator changed it, or it is another server.",
        "Ask its operator. If it was changed, put the new key into spec.credentials.knownHosts.",
    ),
    "ManifestInvalid": (
        Cause.COMMIT,
        "Something in the commit cannot be read or is refused, so nothing of it was applied or removed. The message has the file "
        "and the line.",
        _CORRECT,
    ),
    "LimitExceeded": (
        Cause.COMMIT,
        "The commit has more than is taken; the message names the limit.",
        "Follow the repository by several GitSources, each with a path of its own, or make it smaller.",
    ),
    "SignatureRefused": (
        Cause.COMMIT,
        "The commit or tag is not signed by one of the keys in spec.verify.keys.",
        "Sign it and push again, or add the key if its owner may decide what runs.",
    ),
    "PruneNeedsConfirmation": (
        Cause.CONFIRMATION,
        "The commit would remove all, or most, of what was applied, so nothing of it was done. The message names the objects.",
        "If that is meant, run `veil gitops reconcile NAME --prune`. Otherwise put the files back and push.",
    ),
    "RewriteNeedsConfirmation": (
        Cause.CONFIRMATION,
        "The branch or tag no longer continues the commit that runs, or a range has an older version now. An old signature stays "
        "valid, so an old commit could come back.",
        "If that is meant, run `veil gitops reconcile NAME --prune`. Otherwise push what continues it.",
    ),
    "Forbidden": (
        Cause.REPOSITORY,
        "The operator of the home node that acts lets no GitSource read from there. The message has the setting.",
        "Ask that operator to set it and to start the node again, or use a public server.",
    ),
    "ApplyFailed": (
        Cause.COMMIT,
        "Some objects of the commit could not be written; the message says which and why.",
        "Nothing: the next sync goes on with them. If it stays so, correct what the message names.",
    ),
    "RemovalFailed": (
        Cause.COMMIT,
        "Some objects that are not in the repository any more are still there; the message says which and why.",
        "Nothing: the next sync goes on with them.",
    ),
    "RemovalWaits": (
        Cause.COMMIT,
        "Another GitSource may describe what is to be removed, and its newest commit cannot be read.",
        "Repair or suspend the GitSource that the message names.",
    ),
}
