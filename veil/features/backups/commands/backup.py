"""Implements `veil backup`, which lists the backups of a claim, and makes one now."""

import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

import click

from veil.base.output.printable import printable
from veil.client.command_line.claims import claim_named, output_option
from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.examples import examples
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import columns, dump, print_warning
from veil.features.backups.commands.waiting import POLL_S, steps, timeout_option, until

if TYPE_CHECKING:
    from veil.client.kinds import Obj

_CLAIM_COLUMN = {False: "this", True: "earlier", None: "unknown"}


@click.group(cls=CommandGroup)
def backup() -> None:
    """List the backups of a PersistentVolumeClaim, or make one now.

    A claim is backed up if it has the annotation veil.dev/backup. `veil restore` brings a backup back.
    """


@backup.command(
    "list",
    short_help="list the backups of a claim",
    epilog=examples({"show the backups of a claim": "veil backup list pvc/files"}),
)
@click.argument("claim")
@output_option
@namespace_option
@click.pass_obj
def list_copies(connection: NodeConnection, claim: str, output: str, namespace: str) -> None:
    """List the backups of a claim, also if its node is gone.

    A backup is of this claim, or of an earlier one with its name. It is nearly empty if an older one is ten times as large.

    A snapshot counts as a backup, and gets the tag veil, once `restic check` has checked the repository and read data back.
    Veil then forgets surplus backups and failed attempts.

    Besides the number to keep, Veil spares your own snapshots, the last backups of up to three earlier claims with the same
    name, and a backup with more than ten times the bytes of every later one. Remove these by hand with `restic forget ID`.
    """
    from veil.client import backups

    with connection.client() as client:
        report = client.send(backups.report(connection.namespace(namespace), claim_named(claim), from_repository=True))
    if output != "text":
        click.echo(dump(report, output))
        return
    rows = [
        (copy["id"][:8], copy["time"], _size(copy), _CLAIM_COLUMN[copy.get("ofEarlierClaim")], _data(copy))
        for copy in report["items"]
    ]
    click.echo(
        "\n".join(columns(("ID", "TIME", "SIZE", "CLAIM", "DATA"), rows)) if rows else f"There is no backup of {report['claim']}."
    )
    for text in _warnings(report):
        print_warning(text)


def _size(copy: Obj) -> str:
    size_bytes = copy["sizeBytes"]
    return f"{size_bytes:,} B" if size_bytes < 2**20 else f"{size_bytes / 2**20:.1f} MiB"


def _data(copy: Obj) -> str:
    return "empty" if not copy["sizeBytes"] else "nearly empty" if copy.get("emptied") else "present"


def _warnings(report: Obj) -> Iterator[str]:
    status = report["status"]
    yield from report["notes"]
    if status["failing"]:
        yield f"backups fail since {status['lastFailure']['time']}: {status['lastFailure']['message']}"
    if (status.get("restore") or {}).get("phase") == "Restoring":
        yield f"it is being restored: {report['restoreStep'] or 'another home node follows that'}"


@backup.command(
    short_help="make a backup of a claim now", epilog=examples({"make a backup before an update": "veil backup now pvc/files"})
)
@click.argument("claim")
@output_option
@timeout_option
@namespace_option
@click.pass_obj
def now(connection: NodeConnection, claim: str, output: str, timeout: str, namespace: str) -> None:
    """Run a claim's hook, back up the claim, and wait until the backup is in the repository."""
    from veil.client import backups
    from veil.client.command_line.hints import in_namespace
    from veil.errors import Refused

    where = connection.namespace(namespace)
    name = claim_named(claim)
    check_time = until(timeout, "the backup")
    with connection.client() as client, steps() as show_step:
        report = client.send(backups.copy_now(where, name))
        while (job := report["copying"]) and not job["done"]:
            show_step(job["step"])
            check_time()
            time.sleep(POLL_S)
            report = client.send(backups.report(where, name))
    if not job or job["error"] or not report["items"]:
        reason = job["error"] if job else "the node restarted meanwhile"
        raise Refused(f"no backup of {name} was recorded: {reason}", hint=f"`veil backup list pvc/{name}` shows the backups")
    for note in job["notes"]:
        print_warning(note)
    newest = report["items"][-1]
    if newest.get("emptied"):
        hint = in_namespace(f"see `veil backup list pvc/{name}`", namespace)
        print_warning(f"this backup is {_data(newest)}, and an older one is not: {hint}")
    message = printable(f"persistentvolumeclaim/{name} copied: {newest['id'][:8]} of {newest['time']}")
    click.echo(message if output == "text" else dump(report, output))
