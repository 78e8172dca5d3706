"""Brings the signed epoch into the operator's directory, so that a kill at any point loses nothing.

A dealer first keeps the epoch beside its seeds, and only then reports that it has it: after that report the others drop the
messages from which it could be made again.
"""

import os
import shutil
from collections.abc import Mapping
from pathlib import Path

from veil.base import presence
from veil.base.durable import make_folder, replace_file, sync_folder
from veil.base.types import Digest
from veil.cluster.mesh.blobs import BlobStore
from veil.model.wire.codec import digest
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.ceremony.epoch_files import BLOBS, EPOCH_FILE, check_empty, load_epoch, save_epoch
from veil.secrecy.ceremony.joint.files import CeremonyFiles
from veil.secrecy.ceremony.publication import blobs_of


def stage(files: CeremonyFiles, epoch: KeyEpoch, blobs: Mapping[Digest, bytes]) -> None:
    """Writes ``files.epoch``, whole or not at all."""
    new = files.epoch.with_name("epoch.new")
    if presence.exists(new):
        shutil.rmtree(new)
    save_epoch(new, epoch, blobs)
    _sync(new)
    new.rename(files.epoch)
    sync_folder(files.epoch.parent)


def check_out(files: CeremonyFiles, out: Path) -> None:
    """Raises ConfigInvalid unless ``out`` is empty, or holds no more than what this dealer has begun to write there."""
    out_digest = _epoch_digest_in(out)
    if presence.exists(files.epoch):
        begun = presence.is_dir(out) and all(path.name in (BLOBS, EPOCH_FILE, f".{EPOCH_FILE}.new") for path in out.iterdir())
        if begun and out_digest in (b"", _epoch_digest_in(files.epoch)):
            return
    elif out_digest and files.seeds() is None and files.finished().endswith(out_digest):
        return
    check_empty(out)


def deliver(files: CeremonyFiles, out: Path) -> KeyEpoch:
    """Copies the staged epoch to ``out``, which has an epoch file only once it is whole."""
    check_out(files, out)
    epoch, staged = load_epoch(files.epoch)
    make_folder(out)
    store = BlobStore(out / BLOBS)
    for wanted in {*blobs_of(epoch), digest(epoch)}:
        store.put(staged.read(wanted))
    _sync(out)
    replace_file(out / EPOCH_FILE, (files.epoch / EPOCH_FILE).read_bytes())
    return epoch


def _epoch_digest_in(directory: Path) -> bytes:
    """Returns the digest of the epoch in a directory, or nothing."""
    try:
        return bytes.fromhex((directory / EPOCH_FILE).read_text())
    except OSError, ValueError:
        return b""


def _sync(directory: Path) -> None:
    for path in [*directory.rglob("*"), directory]:
        handle = os.open(path, os.O_RDONLY)
        try:
            os.fsync(handle)
        finally:
            os.close(handle)
