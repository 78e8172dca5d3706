"""The key for journals, stores and runtimes that belong to no node."""

from pathlib import Path

from veil.base.identity import DiskKey
from veil.base.types import Secret

DISK_KEY = DiskKey(Secret(bytes(32)))


def write_peer_key(directory: Path) -> None:
    """Lets commands open the journal there."""
    (directory / "peer.key").write_text(bytes(32).hex())
