"""Explains the reasons of a claim's condition BackedUp."""

from veil.cli.diagnosis.explanations.causes import Cause

_NOW = "`veil backup now pvc/NAME` makes a copy at once, or says why it cannot."

BACKUPS: dict[str, tuple[Cause, str, str]] = {
    "CopiesMade": (Cause.WELL, "The last copy succeeded, and the next is not overdue.", "Nothing."),
    "NoCopyYet": (Cause.IN_PROGRESS, "No copy is recorded: the rule is new, or the claim has no node yet.", f"Wait. {_NOW}"),
    "RuleInvalid": (Cause.REPOSITORY, "An annotation that asks for copies is wrong. The message names it.", "Correct it."),
    "RuleMissing": (
        Cause.IN_PROGRESS,
        "The ConfigMap with the rule was deleted. This node has the annotation, and writes the rule again.",
        "Wait. If this persists, read the node's log.",
    ),
    "RuleRemoved": (
        Cause.REPOSITORY,
        "You removed the annotation veil.dev/backup at another node, and this node still has it. No copies are made.",
        "Remove it here too. If you want copies, write it again afterwards.",
    ),
    "SecretMissing": (Cause.REPOSITORY, "The Secret that names the repository is not in the namespace.", "Create it."),
    "CopyFailed": (
        Cause.REPOSITORY,
        "The last attempt failed, or its copy does not fit into the claim. The message says why.",
        f"Remove the cause. {_NOW}",
    ),
    "CopyOverdue": (Cause.REPOSITORY, "No copy was recorded for two periods.", _NOW),
}
