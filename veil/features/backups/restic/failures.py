"""Lists why a backup or a restore fails. The reasons are stable: statuses show them, and `veil why` explains them."""

from enum import StrEnum

from veil.errors import VeilError


class BackupReason(StrEnum):
    """The identifier of a failure."""

    SECRET_INVALID = "BackupSecretInvalid"  # noqa: S105
    FORBIDDEN = "RepositoryForbidden"
    UNREACHABLE = "RepositoryUnreachable"
    UNTRUSTED = "ServerUntrusted"
    ACCESS_DENIED = "RepositoryAccessDenied"
    WRONG_PASSWORD = "WrongPassword"  # noqa: S105
    LOCKED = "RepositoryLocked"
    DAMAGED = "RepositoryDamaged"
    REPOSITORY_FULL = "RepositoryFull"
    DISK_FULL = "NodeDiskFull"
    NO_DATA = "NoData"
    NO_COPY = "NoCopy"
    COPY_INCOMPLETE = "CopyIncomplete"
    TOO_LARGE = "CopyTooLarge"
    RESTORE_INCOMPLETE = "RestoreIncomplete"
    TIMED_OUT = "BackupTimedOut"
    INTERRUPTED = "BackupInterrupted"
    UNAVAILABLE = "ResticUnavailable"
    FAILED = "ResticFailed"


_RETRYABLE = frozenset({BackupReason.UNREACHABLE, BackupReason.LOCKED, BackupReason.INTERRUPTED, BackupReason.TIMED_OUT})

_NEXT_STEPS = {
    BackupReason.SECRET_INVALID: "correct the Secret",
    BackupReason.FORBIDDEN: "name another place in RESTIC_REPOSITORY",
    BackupReason.UNREACHABLE: "check RESTIC_REPOSITORY, the server and the network, and try again",
    BackupReason.UNTRUSTED: "compare the server's key with known_hosts in the Secret, or its certificate with ca.crt",
    BackupReason.ACCESS_DENIED: "check the login in the Secret, and that it may list, read, write and delete there",
    BackupReason.WRONG_PASSWORD: "put the RESTIC_PASSWORD that made the backups back into the Secret, or name an empty place",
    BackupReason.LOCKED: "try again later: the lock of a program that has died expires after 30 minutes",
    BackupReason.DAMAGED: "run `restic check --read-data` by hand and repair what it finds, or name an empty place",
    BackupReason.REPOSITORY_FULL: "make room where the backups are; Veil forgets no backup before a new one is checked",
    BackupReason.DISK_FULL: "ask the node's operator to make room on its disk",
    BackupReason.NO_DATA: "start a pod that uses the claim",
    BackupReason.NO_COPY: "check RESTIC_REPOSITORY and the claim's name with `veil backup list`",
    BackupReason.COPY_INCOMPLETE: "remove or repair these files, and make a backup again; the older backups are kept",
    BackupReason.TOO_LARGE: "raise the claim's size, and restore again",
    BackupReason.RESTORE_INCOMPLETE: "restore an older backup, or rescue the other files with restic by hand",
    BackupReason.TIMED_OUT: "ask the node's operator to raise VEIL_BACKUP_TIMEOUT_S or VEIL_BACKUP_MIB_PER_S",
    BackupReason.INTERRUPTED: "try again; if it repeats, ask the node's operator to raise VEIL_BACKUP_MEMORY_MIB",
    BackupReason.UNAVAILABLE: "ask the node's operator to install restic 0.14 or newer, and openssh-client for SFTP",
    BackupReason.FAILED: "run `restic check` by hand to see what is wrong",
}


class BackupFailed(VeilError):
    """A backup, a list or a restore did not happen. The data and the backups that were there are as before."""

    def __init__(self, why: BackupReason, message: str, *, hint: str = "") -> None:
        super().__init__(message, hint=hint or _NEXT_STEPS[why])
        self.why = why

    @property
    def reason(self) -> str:
        """The value of ``why``."""
        return self.why.value

    @property
    def retryable(self) -> bool:  # type: ignore[override]
        """True if trying again can help without a person."""
        return self.why in _RETRYABLE
