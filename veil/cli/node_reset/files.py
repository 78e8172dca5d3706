"""Deletes a node's keys or claims for a reset: only files that a node makes, and never through a mount or a link."""

import os
import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.base.settings.node import NodeSettings
from veil.cli.node_backup.contents import FileFate, fate_of
from veil.cli.node_reset.footprint import MARKS
from veil.errors import Conflict
from veil.host.agent.volumes.guest_claims import MOVING
from veil.host.agent.volumes.made_claims import DISK_MARK, NO_DISK, MadeClaims
from veil.host.datasets.rules_file import DEFAULT_FILE, datasets_in, read_content
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.mounts import mounts_below

_RECORDS = "claims-made"
"""This folder's records let a node distinguish a claim whose data is gone from a new one.

They stay as long as keys or claims do.
"""


def claim_folders(directory: Path) -> list[Path]:
    return [path for path in presence.glob(directory / "claims", "*") if re.match(r"[0-9a-f]{64}\.", path.name)]


def paths_to_delete(settings: NodeSettings, *, keys: bool, claims: bool) -> list[Path]:
    """Returns the paths to delete for the node's ``keys``, its ``claims``, or both.

    The files that mark the directory as a node's come last, so that an interrupted reset can be run again. Raises Conflict,
    ManifestInvalid, OSError.
    """
    directory = settings.directory
    paths = []
    claims_root = directory / "claims"
    if claims:
        if MadeClaims(claims_root).lacks_disk():
            raise Conflict(NO_DISK, hint=f"mount it at {claims_root}, or leave out --delete-claims")
        paths += [*claim_folders(directory), claims_root / MOVING, directory / "share.img"]
    keeps_claims = not claims and (claim_folders(directory) or MadeClaims(claims_root).lacks_disk())
    if not keeps_claims and (keys or (claims and not presence.exists(directory / "peer.key"))):
        paths += [directory / _RECORDS, claims_root / DISK_MARK]
    if keys:
        node_files = [
            path for path in presence.glob(directory, "*") if fate_of(path.name) not in (FileFate.DATA, FileFate.UNKNOWN)
        ]
        node_files = [path for path in node_files if path.name not in (_RECORDS, "lost+found")]
        paths += sorted(node_files, key=lambda path: path.name in MARKS)
    paths = [path.parent.resolve() / path.name for path in paths if os.path.lexists(path)]
    for folder in _operators_data(settings) if paths else ():
        real_folder = folder.resolve()
        if any(real_folder.is_relative_to(path) for path in paths):
            raise Conflict(f"{folder} is the operator's data, and would be deleted with the node's", hint="move it elsewhere")
    return paths


def delete(directory: Path, paths: Sequence[Path]) -> list[str]:
    """Deletes ``paths``, and then the directory if it is empty.

    It stops at the first path that remains, and returns a line about it. Raises Conflict, OSError.
    """
    for path in paths:
        if points := mounts_below(path):
            raise Conflict(f"{points[0]} is mounted, so no file was deleted", hint="unmount it, and run the command again")
    for path in paths:
        if presence.is_dir(path) and not presence.is_symlink(path):
            remove_tree(path)
        else:
            path.unlink(missing_ok=True)
        if os.path.lexists(path):
            return [f"folder {path}"]
    for folder in (directory / "claims", directory):
        with suppress(OSError):
            folder.rmdir()
    return []


def _operators_data(settings: NodeSettings) -> list[Path]:
    """Returns the folders that the operator gives to workloads and their backups, as far as they exist."""
    rules = settings.datasets or settings.directory / DEFAULT_FILE
    datasets = datasets_in(read_content(rules, required=False), rules).values()
    folders = [*settings.host_paths, *settings.backups.folders, *(dataset.path for dataset in datasets)]
    return [folder for folder in folders if os.path.lexists(folder)]
