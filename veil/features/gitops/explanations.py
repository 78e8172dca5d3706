"""Explains why a GitSource has not applied its newest commit."""

from veil.client.command_line.causes import WAIT, Cause

SUBJECT = "GitSource"

_AGAIN = "Wait: Veil retries with growing pauses. `veil gitops reconcile NAME` retries at once."
_CORRECT = "Correct it in the repository, and push."

REASONS: dict[str, tuple[Cause, str, str]] = {
    "Progressing": (Cause.IN_PROGRESS, "A home node is applying a commit.", WAIT),
    "Suspended": (
        Cause.IN_PROGRESS,
        "It is suspended: Veil fetches, applies, corrects and removes nothing. Workloads keep running.",
        "Run `veil gitops resume NAME` to continue.",
    ),
    "BeingDeleted": (
        Cause.IN_PROGRESS,
        "It was deleted with deletionPolicy Delete, and stays until a home node has removed the objects that it applied.",
        "Wait until a home node of its namespace runs. To keep the objects instead, take the finalizer away: "
        """`kubectl patch gitsource NAME --type merge -p '{"metadata":{"finalizers":null}}'`.""",
    ),
    "Drifted": (
        Cause.COMMIT,
        "Objects differ from the commit, and driftPolicy is Report. The message names them.",
        "Revert the objects, change the repository, or set driftPolicy to Correct.",
    ),
    "GitUnavailable": (Cause.REPOSITORY, "The Git server cannot be reached, or closed the connection.", _AGAIN),
    "FetchTimeout": (
        Cause.REPOSITORY,
        "The Git server did not finish its answer in time.",
        "Wait: Veil retries with growing pauses. If this persists, raise spec.timeout.",
    ),
    "RepositoryNotFound": (
        Cause.REPOSITORY,
        "The server has no such repository, or hides it from these credentials.",
        "Check spec.url, and what the account may read.",
    ),
    "RefNotFound": (
        Cause.REPOSITORY,
        "The repository has no such branch, tag or version. The message names some that exist. Workloads keep running.",
        "Correct spec.ref, or push the branch again.",
    ),
    "CommitGone": (Cause.REPOSITORY, "The branch moved while Veil read it, and the server no longer offers the commit.", _AGAIN),
    "AuthenticationFailed": (
        Cause.REPOSITORY,
        "The server rejects the credentials, or requires some. A token may have expired.",
        "Apply the GitSource with new spec.credentials. The next sync uses them.",
    ),
    "CertificateUntrusted": (
        Cause.REPOSITORY,
        "The server's certificate comes from an untrusted authority, or is for another name.",
        "Put the authority's certificate into spec.credentials.ca, or correct spec.url.",
    ),
    "HostKeyUnknown": (
        Cause.REPOSITORY,
        "Veil knows no key of this ssh server, so it cannot verify the server.",
        "Put the server's keys into spec.credentials.knownHosts. Get them with ssh-keyscan, and confirm them with the "
        "server's operator.",
    ),
    "HostKeyChanged": (
        Cause.REPOSITORY,
        "The ssh server's key is not among the known ones. Its operator changed the key, or this is another server.",
        "Ask the server's operator. If the key was changed, put the new one into spec.credentials.knownHosts.",
    ),
    "ManifestInvalid": (
        Cause.COMMIT,
        "A file in the commit is unreadable or invalid, so Veil applied and removed nothing. The message has the file and the "
        "line.",
        _CORRECT,
    ),
    "RenderFailed": (
        Cause.COMMIT,
        "Veil could not render the commit with the charts, bases, programs or stored objects that it needs, so it applied and "
        "removed nothing. The message names the file.",
        "Correct what the message names. Veil retries with growing pauses, and `veil gitops reconcile NAME` retries at once.",
    ),
    "LimitExceeded": (
        Cause.COMMIT,
        "The commit exceeds a limit, which the message names.",
        "Split the repository among several GitSources, each with its own path, or make it smaller.",
    ),
    "SignatureRefused": (
        Cause.COMMIT,
        "The commit or tag is not signed by one of the keys in spec.verify.keys.",
        "Sign it and push again, or add the key if you trust its owner to decide what runs.",
    ),
    "PruneNeedsConfirmation": (
        Cause.CONFIRMATION,
        "The commit would remove all or most of the applied objects, or a StatefulSet whose policy deletes its claims, so Veil "
        "has changed nothing. The message names the objects.",
        "To confirm, run `veil gitops reconcile NAME --prune`. Otherwise restore the files and push.",
    ),
    "RewriteNeedsConfirmation": (
        Cause.CONFIRMATION,
        "The branch or tag does not descend from the applied commit, or the range now gives an older version. Old signatures "
        "stay valid, so this could bring back an old commit.",
        "To confirm, run `veil gitops reconcile NAME --prune`. Otherwise push a commit that descends from the applied one.",
    ),
    "Forbidden": (
        Cause.REPOSITORY,
        "The operator of the acting home node does not allow GitSources to read from there. The message has the setting.",
        "Ask that operator to change the setting and restart the node, or use a public server.",
    ),
    "ApplyFailed": (
        Cause.COMMIT,
        "Veil could not write some objects of the commit. The message says which and why.",
        "Wait: the next sync retries them. If this persists, correct what the message names.",
    ),
    "StepWaits": (
        Cause.IN_PROGRESS,
        "The sync waits for a hook to end or for a workload to get healthy. Later steps keep their old version meanwhile.",
        "Wait, or run `veil why NAME` for the workload that the message names.",
    ),
    "StepFailed": (
        Cause.COMMIT,
        "A hook has failed, or a workload did not get healthy in time. Later steps keep their old version.",
        "Read `veil logs` of the workload that the message names, and push a correction or a revert. Any new commit runs a "
        "failed hook again. For a delete hook, follow the message.",
    ),
    "RemovalFailed": (
        Cause.COMMIT,
        "Veil could not remove some objects that were deleted from the repository. The message says which and why.",
        "Wait: the next sync retries them.",
    ),
    "InternalError": (
        Cause.RUNTIME,
        "Veil has a defect. The message names the error, and the log of the node's controllers has the traceback.",
        "Report it. Veil retries with growing pauses.",
    ),
    "RemovalWaits": (
        Cause.COMMIT,
        "Another GitSource may describe the objects to be removed, and Veil cannot read its newest commit.",
        "Repair or suspend the GitSource that the message names.",
    ),
}
