"""Declares each file of a node's directory as saved or replaceable. A test fails for a file that is neither.

A pattern for a folder stands for all that is in it, unless other patterns name its files.
"""

from collections.abc import Iterator
from enum import Enum, auto
from fnmatch import fnmatchcase
from pathlib import Path


class FileFate(Enum):
    """Says what a backup does with a file."""

    SAVED = auto()
    EXCERPT = auto()
    """A part is saved (:mod:`veil.cli.node_backup.saving`), and the rest is replaceable."""
    REPLACEABLE = auto()
    DATA = auto()
    """The file is claims' data, which only a backup of claims saves. The commands for backup and restore both say so."""
    UNKNOWN = auto()


TABLE = (
    # Identity and settings.
    (FileFate.SAVED, "peer.key operator.key deployer.key node.env founding invitations name-keys small-member"),
    (FileFate.SAVED, "chain/genesis chain/address.json chain/peers.json chain/validator.key chain/own-keys"),
    (FileFate.SAVED, "chain/programs/signed-*.json chain/signed-*.json"),
    # What keeps kubeconfigs valid.
    (FileFate.SAVED, "kubeconfig api/kubeconfig api/ca.crt api/ca.key api/token api/tokens api/port"),
    # The operator's decisions, and records.
    (FileFate.SAVED, "roles restrictions consents datasets datasets.yaml lending.json reserve.json access.log* claims-made"),
    (FileFate.EXCERPT, "journal.db blobs"),
    (FileFate.DATA, "claims share share.img"),
    # With an older copy the node would sign twice, or a thief would open a key share. The node notices that they are gone.
    (FileFate.REPLACEABLE, "journal.db-* channel-*.db* sealing-keys ceremony posts renewal"),
    # The chain, other members or the provider have them.
    (FileFate.REPLACEABLE, "store.db* unproven.jsonl pads transcripts chain/data api/provider.json standby-names home-keys"),
    (FileFate.REPLACEABLE, "standby-keys updated-objects bookmarks"),
    # Their owner loads them again from their archives.
    (FileFate.REPLACEABLE, "images"),
    # They belong to containers, which end with the machine.
    (FileFate.REPLACEABLE, "containerd docker/* processes pods runtimes volumes networks logs evicted guest-book.json"),
    # They end with their containers too, and must not leave the machine before a review.
    (FileFate.REPLACEABLE, "results"),
    # The node and the chain's service make them again.
    (FileFate.REPLACEABLE, "api/server.crt api/server.key endpoint.json mesh-ports verified-images backups previews guests"),
    (FileFate.REPLACEABLE, "git known-chain services.* services-*.pid gateway.json proxy.pid sites tunnel"),
    (FileFate.REPLACEABLE, "rolled-back chain/lock chain/restored chain/*.sock chain/programs/*"),
    # Logs, locks and drafts.
    (
        FileFate.REPLACEABLE,
        "*.log *.log.1 capture.bin *.sock *.lock *.process *.new api/.* chain/.* image-* restoring lost+found",
    ),
)
"""The first pattern that matches counts."""

_PATTERNS = [(pattern, fate) for fate, patterns in TABLE for pattern in patterns.split()]

MIXED_FOLDERS = frozenset(pattern.rpartition("/")[0] for pattern, _ in _PATTERNS if "/" in pattern)
"""These folders are saved, and each of their files has a fate of its own."""


def fate_of(name: str) -> FileFate:
    """Returns the fate of a path that lies directly in the node's directory, or in one of the MIXED_FOLDERS."""
    if name in MIXED_FOLDERS:
        return FileFate.SAVED
    for pattern, fate in _PATTERNS:
        if pattern.count("/") == name.count("/") and fnmatchcase(name, pattern):
            return fate
    return FileFate.UNKNOWN


def fates_in(directory: Path, folder: str = "") -> Iterator[tuple[str, FileFate]]:
    """Yields each path in the node's directory and in its MIXED_FOLDERS, with its fate. Raises OSError."""
    for path in sorted((directory / folder).iterdir()):
        name = str(path.relative_to(directory))
        yield name, fate_of(name)
        if name in MIXED_FOLDERS:
            yield from fates_in(directory, name)
