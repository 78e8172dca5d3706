"""Removes the jobs' messages from the status of a claim's backups, for guests and for users who may not read Secrets.

Those messages quote restic and hooks, and so reveal the server, bucket and user of a Secret that viewers may not read.
"""

from typing import Any

from veil.base.types import Obj
from veil.model.store.backups.conditions import COPY_FAILED

WITHHELD = "the details are not shown to guests of this node, or without the right to read Secrets"
NOT_LISTED = (
    "the repository is not read for guests of this node, or without the right to read Secrets, so these are the recorded backups"
)

_TEXT_FIELDS = frozenset({"message", "error", "step", "restoreStep"})


def report_for_guests(report: Obj) -> Obj:
    """Returns a BackupReport, or a part of one, with its figures, times and phases."""
    return {key: _for_guests(key, value) for key, value in report.items()}


def listing_for_guests(recorded: Obj, *, asks_repository: bool) -> Obj:
    """Returns the report of the recorded backups, with a note if the caller has asked for those in the repository."""
    return report_for_guests(recorded) | {"notes": [NOT_LISTED] if asks_repository else []}


def claim_for_guests(claim: Obj) -> Obj:
    """Returns a claim without those messages. Its status holds a part of the BackupReport."""
    status = claim["status"]
    if "veilBackup" not in status:
        return claim
    conditions = [
        report_for_guests(condition) if condition["reason"] == COPY_FAILED else condition for condition in status["conditions"]
    ]
    return {**claim, "status": {**status, "conditions": conditions, "veilBackup": report_for_guests(status["veilBackup"])}}


def _for_guests(key: str, value: Any) -> Any:
    if isinstance(value, dict):
        return report_for_guests(value)
    if key == "notes":
        return []
    return WITHHELD if value and key in _TEXT_FIELDS else value
