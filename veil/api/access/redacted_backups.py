"""Shows how a claim's backups fare, without the words of jobs, to guests and to users who may not read Secrets.

These quote restic and hooks, and so the server, bucket and user of a Secret that viewers may not read.
"""

from typing import Any

from veil.store.backups.conditions import COPY_FAILED
from veil.types import Obj

WITHHELD = "the details are not shown to guests of this node, or without the right to read Secrets"
NOT_LISTED = (
    "the repository is not read for guests of this node, or without the right to read Secrets, so these are the recorded backups"
)

_WORDS = frozenset({"message", "error", "step", "restoreStep"})


def report_for_guests(report: Obj) -> Obj:
    """Returns a BackupReport, or a part of one, with its figures, times and phases."""
    return {key: _for_guests(key, value) for key, value in report.items()}


def claim_for_guests(claim: Obj) -> Obj:
    """Returns a claim, whose status has a part of that report."""
    status = claim["status"]
    if "veilBackup" not in status:
        return claim
    conditions = [report_for_guests(one) if one["reason"] == COPY_FAILED else one for one in status["conditions"]]
    return {**claim, "status": {**status, "conditions": conditions, "veilBackup": report_for_guests(status["veilBackup"])}}


def _for_guests(key: str, value: Any) -> Any:
    if isinstance(value, dict):
        return report_for_guests(value)
    if key == "notes":
        return []
    return WITHHELD if value and key in _WORDS else value
