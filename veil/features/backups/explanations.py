"""Explains the reasons of a claim's condition BackedUp, and those of a backup or restore that failed."""

from veil.client.command_line.causes import Cause

SUBJECT = "Backups of a claim"

_NOW = "`veil backup now pvc/NAME` makes a backup at once, or says why it cannot."

REASONS: dict[str, tuple[Cause, str, str]] = {
    "CopiesMade": (Cause.WELL, "The last backup succeeded, and the next is not overdue.", "Nothing."),
    "NoCopyYet": (Cause.IN_PROGRESS, "No backup is recorded: the rule is new, or the claim has no node yet.", f"Wait. {_NOW}"),
    "RuleInvalid": (Cause.REPOSITORY, "An annotation that asks for backups is wrong. The message names it.", "Correct it."),
    "RuleMissing": (
        Cause.IN_PROGRESS,
        "The ConfigMap with the rule was deleted. This node has the annotation, and writes the rule again.",
        "Wait. If this persists, read the node's log.",
    ),
    "RuleRemoved": (
        Cause.REPOSITORY,
        "You removed the annotation veil.dev/backup at another node, and this node still has it. No backups are made.",
        "Remove it here too. If you want backups, write it again afterwards.",
    ),
    "SecretMissing": (Cause.REPOSITORY, "The Secret that names the repository is not in the namespace.", "Create it."),
    "CopyFailed": (
        Cause.REPOSITORY,
        "The last attempt failed, or its backup does not fit into the claim. The message says why.",
        f"Remove the cause. {_NOW}",
    ),
    "CopyOverdue": (Cause.REPOSITORY, "No backup was recorded for two periods.", _NOW),
    "BackupSecretInvalid": (
        Cause.REPOSITORY,
        "A key of the Secret is missing, unknown or wrong.",
        "Correct the key that the message names. A remote path has only letters, digits and `_./+=-`.",
    ),
    "RepositoryForbidden": (
        Cause.REPOSITORY,
        "The node's operator has not allowed the server or the folder.",
        "Ask for VEIL_BACKUP_HOSTS or VEIL_BACKUP_FOLDERS.",
    ),
    "RepositoryUnreachable": (
        Cause.REPOSITORY,
        "The backups' server does not answer, or the folder is not there.",
        "Check the address and the network. The node ignores HTTPS_PROXY, and follows no redirect to another server.",
    ),
    "ServerUntrusted": (
        Cause.REPOSITORY,
        "The backups' server has another ssh key, or an unknown certificate.",
        "Check known_hosts or ca.crt.",
    ),
    "RepositoryAccessDenied": (
        Cause.REPOSITORY,
        "The backups' server refuses the login, or a request.",
        "Check the login and its permissions. The login has to list, read, write and delete.",
    ),
    "WrongPassword": (
        Cause.REPOSITORY,
        "The repository was made with another key.",
        "Put that key back, or name an empty place.",
    ),
    "RepositoryLocked": (
        Cause.REPOSITORY,
        "Another program works in the repository, or a node died while it did.",
        "Wait: a dead lock expires after half an hour. Restores ignore locks.",
    ),
    "RepositoryDamaged": (
        Cause.REPOSITORY,
        "Files of the repository are lost or changed.",
        "Run `restic check --read-data` and repair, or name an empty place.",
    ),
    "RepositoryFull": (Cause.REPOSITORY, "The place of the backups has no room.", "Make room there."),
    "NodeDiskFull": (Cause.REPOSITORY, "The node's disk has no room.", "Ask its operator."),
    "NoData": (Cause.REPOSITORY, "The claim has no directory yet, or that is missing.", "Start a pod that uses it."),
    "NoCopy": (Cause.REPOSITORY, "There is no backup, or none of that time.", "See `veil backup list`."),
    "CopyIncomplete": (
        Cause.REPOSITORY,
        "restic could not read some files. Files that were deleted meanwhile do not count.",
        "Remove or repair the files named.",
    ),
    "CopyTooLarge": (
        Cause.REPOSITORY,
        "The backup exceeds the claim's size, or another limit.",
        "Raise the size. A backup that exceeds the claim stays, and backups count as failing until a later one fits.",
    ),
    "RestoreIncomplete": (
        Cause.REPOSITORY,
        "Some files of the backup are lost.",
        "Restore an older backup, or rescue the other files by hand.",
    ),
    "BackupTimedOut": (
        Cause.REPOSITORY,
        "The backup or restore took longer than VEIL_BACKUP_TIMEOUT_S.",
        "Ask the operator for more time or bandwidth.",
    ),
    "BackupInterrupted": (Cause.REPOSITORY, "restic was killed, or ran out of memory.", "Try again."),
    "ResticUnavailable": (
        Cause.REPOSITORY,
        "The node lacks restic or ssh, or may not confine them.",
        "Ask the operator to install them, and Veil's systemd unit.",
    ),
    "ResticFailed": (Cause.REPOSITORY, "restic failed for another reason.", "Read restic's words in the message."),
}
