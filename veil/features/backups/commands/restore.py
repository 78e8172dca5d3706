"""Implements `veil restore`, which replaces a claim's data with one of its backups, on another node if its own is gone."""

import sys
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

import click

from veil.base.output.printable import printable
from veil.client.command_line.claims import claim_named, output_option
from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump, print_warning
from veil.errors import ConfigInvalid, Conflict, Refused, RestoreNeedsConfirmation
from veil.features.backups.commands.waiting import POLL_S, steps, timeout_option, until

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj


@click.command(
    epilog=examples(
        {
            "bring the newest backup back": "veil restore pvc/files",
            "take the last backup of a day, for a StatefulSet's first replica": "veil restore pvc/data-db-0 --at 2026-12-24",
            "stop a restore, and keep the present data": "veil restore pvc/files --cancel",
        }
    )
)
@click.argument("claim")
@click.option("--at", default="", metavar="TIME", help="take the newest backup up to this time (UTC), or the backup with this ID")
@click.option("--yes", is_flag=True, help="do not ask before an empty backup, or one of an earlier claim, replaces data")
@click.option("--cancel", is_flag=True, help="stop the restore that is running, and keep the present data")
@output_option
@timeout_option
@namespace_option
@click.pass_obj
def restore(
    connection: NodeConnection, claim: str, *, at: str, yes: bool, cancel: bool, output: str, timeout: str, namespace: str
) -> None:
    """Replace the data of a PersistentVolumeClaim with a backup.

    If the claim's node is down, the claim gets another one. Otherwise the node restarts the programs that use it, and keeps the
    present data aside for seven days. No program starts on the backup before it is whole and checked.

    The command asks before it replaces data with a backup that is empty, is of an earlier claim, or has less than a tenth of an
    older one's bytes. Without a terminal it refuses such a backup, unless you give --yes.

    A restore writes a sparse file at its full size, which has to fit into the claim. It leaves out sockets, devices, and
    extended attributes that need root's rights, such as file capabilities. It also leaves out owners if the node does not
    run as root. restic 0.14 gives no warning of those attributes, and loses the bytes of a link's target that are not UTF-8:
    set that link again. restic 0.18 keeps them.

    Claims of one pod leave a lost node together, each with its own newest backup. A StatefulSet's volume without the annotation
    veil.dev/backup starts empty. Another claim without backups stops the restore: delete it, apply it again and `veil discard`
    it first.

    A claim gets a node only through a workload. A restore fails if no node accepts one within 15 minutes, so do not scale it to
    zero.

    A restore can fail after the data was replaced, if the node stops answering at that moment. The earlier data is then in
    claims/….before-… on that node, for seven days. Run the restore again to be sure.

    A claim that has left a lost node returns there, with its workload, only if the restore
    fails or is cancelled. To restore a deleted claim, apply it again with its workload, and run `veil restore`: a claim without
    files gets the newest backup that is not empty. While a node still holds the deleted claim's data, `veil undelete` brings
    back all of it instead.
    """
    from veil.client import backups

    if cancel and (at or yes):
        raise ConfigInvalid("--cancel stops the restore that is running, and takes neither --at nor --yes", hint="leave them out")
    where = connection.namespace(namespace)
    name = claim_named(claim)
    check_time = until(timeout, "the restore")
    with connection.client() as client:
        report = client.send(backups.cancel_restore(where, name)) if cancel else _order_restore(client, where, name, at, yes=yes)
        try:
            report = _ended(client, report, check_time)
        except KeyboardInterrupt:
            state = "the restore is still being cancelled" if cancel else f"the restore goes on. {_how_to_cancel(where, name)}"
            click.echo(f"interrupted: {state}", err=True)
            raise
    lines = _cancelled_lines(report) if cancel else _restored_lines(report)
    click.echo("\n".join(map(printable, lines)) if output == "text" else dump(report, output))


def _order_restore(client: BlockingClient, where: str, name: str, at: str, *, yes: bool) -> Obj:
    """Orders the restore, and asks the person at a terminal if the node has doubts."""
    from veil.client import backups

    try:
        return client.send(backups.restore(where, name, at, confirm=yes))
    except RestoreNeedsConfirmation as doubt:
        if not _has_terminal():
            raise
        print_warning(f"{doubt.message} ({doubt.hint})")
    except KeyboardInterrupt:
        click.echo(f"interrupted: the node may have the order anyway. {_how_to_cancel(where, name)}", err=True)
        raise
    if not click.confirm("Restore it anyway?", err=True):
        raise Refused(f"{name} was not restored", hint=f"`veil backup list pvc/{name}` shows the backups")
    return _order_restore(client, where, name, at, yes=True)


def _has_terminal() -> bool:
    return sys.stdin.isatty() and sys.stderr.isatty()


def _how_to_cancel(where: str, name: str) -> str:
    return f"To stop it: veil restore pvc/{name} --cancel" + ("" if where == "default" else f" -n {where}")


def _ended(client: BlockingClient, report: Obj, check_time: Callable[[], None]) -> Obj:
    """Returns the report once its restore has ended."""
    from veil.client import backups

    where = report["namespace"]
    name = report["claim"]
    restore_id = report["status"]["restore"]["id"]
    with steps() as show_step:
        while report["status"]["restore"]["phase"] == "Restoring":
            show_step(report["restoreStep"] or "restoring")
            check_time()
            time.sleep(POLL_S)
            report = client.send(backups.report(where, name))
            if (report["status"].get("restore") or {}).get("id") != restore_id:
                raise Conflict(f"another restore of {name} has followed this one", hint=f"see `veil get pvc {name} -o yaml`")
    return report


def _restored_lines(report: Obj) -> list[str]:
    """Returns what to print. Raises Refused unless the data was replaced."""
    order = report["status"]["restore"]
    if order["phase"] != "Restored":
        hint = "run `veil restore` again" if order.get("cancelled") else "remove the cause, or take an older backup with --at"
        raise Refused(f"{report['claim']} was not restored: {order['message']}", hint=hint)
    for note in order["notes"]:
        print_warning(note)
    format_line = "persistentvolumeclaim/{} restored from {} of {}: {}".format
    lines = [format_line(name, copy["id"][:8], copy["time"], order["message"]) for name, copy in order["copies"].items()]
    return [*lines, "What was written after that time is not in it."]


def _cancelled_lines(report: Obj) -> list[str]:
    """Returns what to print. Raises Refused unless the restore was stopped in time."""
    name = report["claim"]
    order = report["status"]["restore"]
    if order["phase"] == "Restored":
        hint = "; ".join(order["notes"]) or f"`veil backup list pvc/{name}` shows other backups"
        raise Refused(f"it was too late: the restore has replaced the data of {name}", hint=hint)
    if not order["cancelled"]:
        hint = "look at the claim's data: a restore can fail after it has replaced that"
        raise Refused(f"the restore of {name} failed before it could be cancelled: {order['message']}", hint=hint)
    return [f"persistentvolumeclaim/{name} keeps its data: the restore is cancelled, and its programs may start again"]
