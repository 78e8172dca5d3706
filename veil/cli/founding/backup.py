"""Implements `veil node backup`."""

import os
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.base import presence
from veil.base.durable import replacing, sync_folder
from veil.cli.founding.questions import directory_option
from veil.cli.founding.running import file_errors
from veil.client.command_line.examples import examples
from veil.client.command_line.output import print_warning
from veil.errors import ConfigInvalid, Conflict, InvalidInput

if TYPE_CHECKING:
    from veil.cli.node_backup.archive import NodeBackup


@click.command(
    short_help="save the node in one file",
    epilog=examples({"back up this machine": "veil node backup node.backup.age --passphrase-file passphrase"}),
)
@click.argument("file", type=click.Path(dir_okay=False, allow_dash=True))
@click.option("--recipient", "recipients", metavar="KEY", multiple=True, help="encrypt to this public key of age or ssh")
@click.option("--passphrase-file", type=click.Path(path_type=Path), help="encrypt with the passphrase in this file")
@directory_option
@file_errors()
def backup(file: str, recipients: tuple[str, ...], passphrase_file: Path | None, directory: Path) -> None:
    """Save the node's keys, settings, kubeconfigs, roles, consents, approvals, lending terms and usage in FILE.

    The node may be running. FILE is encrypted only with --recipient or --passphrase-file, and only its owner can read it; - is
    the standard output. It replaces only an earlier plain backup of this node. It has no data of claims: `veil backup` saves
    that.
    """
    from veil.cli.node_backup.encryption import encryptor
    from veil.cli.node_backup.saving import make_backup

    encrypt = encryptor(recipients, passphrase_file)
    node_backup, warnings = make_backup(directory, time.time())
    content = encrypt(node_backup.to_bytes()) if encrypt else node_backup.to_bytes()
    if file != "-":
        _check_target(path := Path(file).expanduser().resolve(), directory, node_backup)
        _write(path, content)
        click.echo(f"{directory} is saved in {file}")
    elif sys.stdout.isatty():
        raise ConfigInvalid("a backup is not for a terminal", hint="name a file, or use a pipe")
    else:
        click.echo(content, nl=False)
    if encrypt is None:
        warnings.append("the backup is not encrypted, and opens your Secrets: add --recipient or --passphrase-file")
    for warning in warnings:
        print_warning(warning)
    click.echo("it has the node's keys: keep it secret, on another machine", err=True)
    click.echo("it has no data of claims, neither yours nor guests' (docs/how-to/look-after-a-node.md#back-it-up)", err=True)


def _check_target(path: Path, directory: Path, backup: NodeBackup) -> None:
    from veil.cli.node_backup.archive import NodeBackup
    from veil.cli.node_backup.encryption import is_encrypted

    if path.is_relative_to(directory.resolve()):
        raise ConfigInvalid(f"{path} would be lost with the node", hint=f"name a file outside {directory}")
    if not presence.is_dir(path.parent):
        raise ConfigInvalid(f"there is no folder {path.parent}", hint="make it, or name another file")
    if not presence.exists(path):
        return
    if presence.is_file(path):
        if is_encrypted(old := path.read_bytes()):
            raise Conflict(f"{path} is encrypted, so it may be another node's", hint="name another file, with the date in it")
        with suppress(InvalidInput):
            if not old or NodeBackup.from_bytes(old).entries["peer.key"] == backup.entries["peer.key"]:
                return
    raise Conflict(f"{path} exists, and is no backup of this node", hint="name another file")


def _write(path: Path, content: bytes) -> None:
    """Replaces ``path`` through a draft. The draft has a random name, because other users may write in that folder."""
    draft = path.with_name(f".{path.name}.{os.urandom(8).hex()}")
    try:
        with replacing(path, draft=draft) as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
    finally:
        draft.unlink(missing_ok=True)
    sync_folder(path.parent)
