"""Reads a backup from the directory of a node, which may be running.

The node replaces its files in one step or appends lines to them. So if no file was replaced during the reading, all files are
from the same moment.
"""

import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from veil import __version__
from veil.base import presence
from veil.base.identity import Identity
from veil.base.settings.loading import ENV_FILE, read_env_file
from veil.cli.node_backup.archive import BackupHead, Entries, NodeBackup
from veil.cli.node_backup.contents import MIXED_FOLDERS, FileFate, fates_in
from veil.cluster.members_chain.files import ChainFiles
from veil.errors import ConfigInvalid, Unavailable
from veil.model.store.journal.excerpt import excerpt_of
from veil.node.founding import stored_proxy, units
from veil.node.founding.answers import members_answers, read_answers

READINGS_MAX = 10
UNKNOWN_MAX_BYTES = 16 << 20

BLOB_MAX_BYTES = 2 << 20
BLOBS_MAX_BYTES = 64 << 20
"""Small contents are saved, the smallest first: a cluster of one or two machines may have no other copy of an object."""

FILE_SETTINGS = (
    *("VEIL_OPERATOR_KEYSTORE", "VEIL_KEYSTORE_PASSPHRASE_FILE", "VEIL_ZAMA_PUBLICKEY_FILE", "VEIL_CONSOLE_CERTIFICATE"),
    *("VEIL_REGISTRY_CREDENTIALS", "VEIL_IMAGE_SIGNERS", "VEIL_DATASETS", "VEIL_SITE_CERTIFICATE", "VEIL_ACME_AUTHORITIES"),
    *("VEIL_OIDC_CLIENT_SECRET_FILE", "VEIL_OIDC_AUTHORITIES"),
)

_CHAIN_PROGRAMS = "chain/programs/"
"""The chain's programs write here at every block, as another user. Any state of these files will do, and no link is followed."""


def make_backup(directory: Path, now_s: float) -> tuple[NodeBackup, list[str]]:
    """Returns the backup, and warnings about what it lacks. Raises VeilError, OSError."""
    if not presence.exists(directory / "peer.key"):
        raise ConfigInvalid(f"there is no node in {directory}", hint="name its directory with --dir")
    Identity.load(directory / "peer.key")  # a damaged key or an unfinished founding would show only at the restore
    if read_answers(directory):
        members_answers(directory)
    entries = _read_at_one_moment(directory) | _small_blobs(directory)
    if presence.exists(journal := directory / "journal.db"):
        entries[journal.name] = excerpt_of(journal)
    warnings = list(_warnings(directory, entries))
    proxy = {}
    try:
        proxy = _services_proxy(directory)
    except (ConfigInvalid, Unavailable) as error:
        warnings.append(f"the services' proxy is not in the backup: {error.message}")
    return NodeBackup(BackupHead(int(now_s), __version__, str(directory), proxy), entries), warnings


def named_files(settings: Mapping[str, str]) -> Iterator[tuple[str, Path]]:
    """Yields the operator's files that the node reads, each with its setting."""
    for setting in FILE_SETTINGS:
        for text in settings.get(setting, "").split(","):
            if (path := Path(text.strip())).is_absolute():
                yield setting, path


def _services_proxy(directory: Path) -> dict[str, str]:
    """Returns the stored proxy if the machine's services run this member of a founded cluster. A witness has only a chain."""
    has_services = any(units.unit_directory(unit) == directory for unit in (units.NODE_UNIT, units.CHAIN_UNIT))
    return stored_proxy.stored_proxy() if has_services and read_answers(directory) else {}


def _read_at_one_moment(directory: Path) -> Entries:
    for _ in range(READINGS_MAX):
        with suppress(FileNotFoundError):
            inodes_before = _inodes(directory)
            entries = {name: _read(directory, name) for name in inodes_before}
            if _inodes(directory) == inodes_before:
                return entries
    raise Unavailable(f"the files in {directory} change faster than they can be read", hint="run the command again")


def _inodes(directory: Path) -> dict[str, int]:
    """Returns the inode of each file and folder that is saved whole, by name; 0 where a replacement does not matter."""
    inodes = {}
    for name, fate in fates_in(directory):
        if name in MIXED_FOLDERS or (fate is FileFate.SAVED and name.startswith(_CHAIN_PROGRAMS)):
            inodes[name] = 0
        elif fate is FileFate.SAVED or (fate is FileFate.UNKNOWN and _is_small_and_plain(directory / name)):
            for path in _tree(directory / name):
                if presence.is_symlink(path) and not presence.exists(path):
                    raise ConfigInvalid(f"{path} is a link to nothing", hint="bring its target back, or remove it")
                inodes[str(path.relative_to(directory))] = path.stat().st_ino
    return inodes


def _tree(path: Path) -> Iterator[Path]:
    yield path
    if presence.is_dir(path):
        for child in sorted(path.iterdir()):
            yield from _tree(child)


def _is_small_and_plain(root: Path) -> bool:
    size_bytes = 0
    for path in _tree(root):
        size_bytes += path.lstat().st_size
        if size_bytes > UNKNOWN_MAX_BYTES or presence.is_symlink(path) or not (presence.is_file(path) or presence.is_dir(path)):
            return False
    return True


def _read(directory: Path, name: str) -> bytes | None:
    if presence.is_dir(directory / name):
        return None
    flags = os.O_RDONLY | os.O_NONBLOCK | (os.O_NOFOLLOW if name.startswith(_CHAIN_PROGRAMS) else 0)
    with open(os.open(directory / name, flags), "rb") as file:
        return file.read()


def _small_blobs(directory: Path) -> Entries:
    sizes = []
    room_bytes = BLOBS_MAX_BYTES
    entries: Entries = {}
    for path in presence.glob(directory, f"blobs/{'[0-9a-f]' * 64}"):
        with suppress(FileNotFoundError):
            sizes.append((path.stat().st_size, path))
    for size_bytes, path in sorted(sizes):
        if size_bytes > min(room_bytes, BLOB_MAX_BYTES):
            break
        room_bytes -= size_bytes
        with suppress(FileNotFoundError):
            entries[f"blobs/{path.name}"] = path.read_bytes()
    return entries


def _warnings(directory: Path, entries: Entries) -> Iterator[str]:
    settings_by_path = {path: setting for setting, path in named_files(read_env_file(directory / ENV_FILE))}
    for path, setting in settings_by_path.items():
        if os.path.relpath(path, directory) not in entries:
            yield f"{path} ({setting}) is not in the backup, and a restore needs it: save it yourself"
    for name, fate in fates_in(directory):
        if fate is FileFate.UNKNOWN and directory / name not in settings_by_path:
            outcome = "in the backup" if name in entries else "too large for the backup, or no plain file: save it yourself"
            yield f"Veil does not know {directory / name}. It is {outcome}"
    if presence.exists((chain := ChainFiles(directory)).genesis) and not chain.read_peers():
        yield "only this machine has the chain's blocks, and they are not in the backup: repeat it when a member has joined"
