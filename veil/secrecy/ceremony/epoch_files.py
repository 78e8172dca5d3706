"""Writes and reads a ceremony's result: a directory with a key epoch's blobs, which says which blob is the epoch itself.

Nothing in it is secret: shares are sealed to their members, the key is gone. It can be copied to any machine, and is
published from any node, which then has all blobs.
"""

from collections.abc import Mapping
from pathlib import Path

from veil.base import presence
from veil.base.types import Digest
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import ConfigInvalid, NotFound, Untrusted
from veil.model.wire.codec import digest
from veil.model.wire.dealers import decode_epoch
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.ceremony.publication import blobs_of

EPOCH_FILE = "key-epoch"
BLOBS = "blobs"


def check_empty(directory: Path) -> None:
    """Raises ConfigInvalid when something is there that an epoch's files would be mixed with."""
    if presence.exists(directory) and (not presence.is_dir(directory) or any(directory.iterdir())):
        raise ConfigInvalid(f"{directory} already exists", hint="name a new directory with --out")


def save_epoch(directory: Path, epoch: KeyEpoch, blobs: Mapping[Digest, bytes]) -> None:
    """Writes ``blobs``, of which the epoch is one. The epoch file comes last, so an incomplete directory has none."""
    check_empty(directory)
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    store = BlobStore(directory / BLOBS)
    for content in blobs.values():
        store.put(content)
    (directory / EPOCH_FILE).write_text(digest(epoch).hex() + "\n")


def load_epoch(directory: Path) -> tuple[KeyEpoch, BlobStore]:
    """Returns the epoch in ``directory``, complete and verified by digest, with the store of its blobs.

    Raises ConfigInvalid if the directory has no epoch, or an incomplete one.
    """
    try:
        epoch_digest = Digest(bytes.fromhex((directory / EPOCH_FILE).read_text().strip()))
    except (OSError, ValueError) as error:
        raise ConfigInvalid(f"{directory} is not the output of a ceremony", hint="give the ceremony's --out directory") from error
    store = BlobStore(directory / BLOBS)
    try:
        epoch = decode_epoch(store.read(epoch_digest))
        for wanted in blobs_of(epoch):
            store.read(wanted)
    except (NotFound, Untrusted) as error:
        raise ConfigInvalid(
            f"{directory} is incomplete or damaged: {error.message}", hint="copy it again, or hold a new ceremony"
        ) from error
    return epoch, store


def hand_over(directory: Path, store: BlobStore) -> KeyEpoch:
    """Copies an epoch's blobs into a node's ``store``, from which other nodes fetch them. Raises ConfigInvalid."""
    epoch, blobs = load_epoch(directory)
    for wanted in [*blobs_of(epoch), digest(epoch)]:
        store.put(blobs.read(wanted))
    return epoch
