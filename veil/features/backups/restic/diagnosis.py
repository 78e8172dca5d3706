"""Interprets restic's error output. restic 0.14 has one exit code for all errors, so this module reads the messages.

A repository counts as absent only if a message says that its ``config`` is missing: restic asks "Is there a repository?" after
any error.
"""

import contextlib
import json
import re
from collections.abc import Sequence

from veil.base.confinement.jail import EXIT_UNCONFINED
from veil.base.output.printable import printable
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.repositories import ClaimRepository, S3Place

QUOTED_MAX = 240
"""How many characters of restic's words a message repeats."""

RETRYING = "returned error, retrying after"

_ABSENT = re.compile(
    r"(unable to open config file: |^Stat\(<config/).*"
    r"(no such file or directory|file does not exist|specified (key|bucket) does not exist)"
)
_MEANINGS = tuple(
    (why, message, re.compile(pattern, re.IGNORECASE))
    for why, message, pattern in (
        (BackupReason.WRONG_PASSWORD, "the password does not open {}", r"wrong password or no key found"),
        (BackupReason.LOCKED, "another program works on {}", r"repository is already locked"),
        (BackupReason.UNTRUSTED, "the server of {} is not the one that the Secret trusts", r"host key verification failed|x509:"),
        (BackupReason.INTERRUPTED, "restic ran out of memory at {}", r"out of memory|cannot allocate memory"),
        (
            BackupReason.REPOSITORY_FULL,
            "{} is full",
            r"no space left|quota exceeded|exceeds? .*quota|minimum free (disk|drive)|storage ?full|SSH_FX_FAILURE",
        ),
        (
            BackupReason.ACCESS_DENIED,
            "{} refuses access",
            r"access denied|permission denied|access key id|signature we calculated|403 forbidden|read-only file system"
            r"|token (has expired|included)",
        ),
        (
            BackupReason.UNREACHABLE,
            "{} cannot be reached",
            r"connection (refused|reset|lost|closed|timed out)|dial tcp|broken pipe|i/o timeout|unable to start the sftp session"
            r"|ssh command exited|service unavailable|bad gateway|gateway time|\": EOF|malformed HTTP|HTTP response to HTTPS",
        ),
        (
            BackupReason.DAMAGED,
            "{} is damaged",
            r"damaged|ciphertext verification|contains errors|invalid data|does not match|not found in (index|repo)|too short"
            r"|already contains|(could not|failed to|unable to) load|invalid character|unexpected (EOF|end)|does not exist"
            r"|no such file|zero size|unsupported repository version",
        ),
    )
)


def is_absent(complaints: Sequence[str]) -> bool:
    """True if the server answered that there is no repository."""
    return any(_ABSENT.search(line) for line in complaints)


def is_hopeless(line: str) -> bool:
    """True if restic is about to repeat what cannot succeed. A current restic would do so for a quarter of an hour."""
    final = (BackupReason.UNTRUSTED, BackupReason.REPOSITORY_FULL, BackupReason.ACCESS_DENIED)
    return RETRYING in line and (is_absent([line]) or any(pattern.search(line) for why, _, pattern in _MEANINGS if why in final))


def quoted(line: str, repository: ClaimRepository) -> str:
    """Returns a line of restic's without secrets, short and harmless. A server can make restic say anything."""
    with contextlib.suppress(ValueError, KeyError, TypeError, RecursionError):  # a current restic wraps its last words
        line = str(json.loads(line)["message"])
    login = repository.place.variables if isinstance(repository.place, S3Place) else ()
    for secret in (repository.password, *(text for key, text in login if key != "AWS_DEFAULT_REGION")):
        line = line.replace(secret, "***")
    return printable(line.strip())[:QUOTED_MAX]


def explained(code: int, complaints: Sequence[str], repository: ClaimRepository) -> BackupFailed:
    """Returns why a run of restic failed, by its exit code and standard error."""
    last = quoted(next((line for line in reversed(complaints) if line.strip()), "nothing"), repository)
    if code == EXIT_UNCONFINED:
        return BackupFailed(
            BackupReason.UNAVAILABLE,
            f"this node cannot confine restic: {last}",
            hint="ask its operator to run it with Veil's current systemd unit, which allows the namespaces mnt, pid and uts",
        )
    for why, message, pattern in _MEANINGS:
        if line := next((line for line in complaints if pattern.search(line)), ""):
            return BackupFailed(why, f"{message.format(repository.address)}: {quoted(line, repository)}")
    if line := next((line for line in reversed(complaints) if RETRYING in line), ""):
        return BackupFailed(
            BackupReason.UNREACHABLE, f"requests to {repository.address} keep failing: {quoted(line, repository)}"
        )
    if code > 128 or code < 0:
        return BackupFailed(BackupReason.INTERRUPTED, "restic was stopped before it was done")
    return BackupFailed(BackupReason.FAILED, f"restic failed at {repository.address}: {last}")
