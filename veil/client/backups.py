"""Describes the requests about a claim's backups. Each is answered with a BackupReport.

Programs order a restore with ``veil.client.backups.restore``. The node refuses a doubtful backup with the code 409 and the reason
``RestoreNeedsConfirmation``, unless the request has ``confirm=true``. ``cancel_restore`` sends a DELETE to the same path. If that
was in time, ``status.veilBackup.restore`` ends with the phase ``Failed`` and ``cancelled: true``.
"""

from veil.client.kinds import CLAIMS
from veil.client.requests import Call

COPIES = "copies"
RESTORE = "restore"


def report(namespace: str, name: str, *, from_repository: bool = False) -> Call:
    """Asks for what is recorded of the claim's backups, or for what its repository has now."""
    return Call(method="GET", path=CLAIMS.path(namespace, name, COPIES), query={"list": "true"} if from_repository else {})


def copy_now(namespace: str, name: str) -> Call:
    """Starts a backup."""
    return Call(method="POST", path=CLAIMS.path(namespace, name, COPIES), body=b"{}")


def restore(namespace: str, name: str, at: str = "", *, confirm: bool = False) -> Call:
    """Orders a restore of the newest backup, or of the one that ``at`` names: by a time, or by its ID.

    Without ``confirm``, the node answers RestoreNeedsConfirmation if that would put an empty or a foreign backup over data.
    """
    query = ({"at": at} if at else {}) | ({"confirm": "true"} if confirm else {})
    return Call(method="POST", path=CLAIMS.path(namespace, name, RESTORE), query=query, body=b"{}")


def cancel_restore(namespace: str, name: str) -> Call:
    """Asks the running restore to stop. Once it has ended, ``status.restore.cancelled`` says whether it did so in time."""
    return Call(method="DELETE", path=CLAIMS.path(namespace, name, RESTORE))
