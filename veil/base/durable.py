"""Replaces files in one step, and makes files and folders outlive a power cut."""

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from veil.base import presence
from veil.base.write_steps import note_step

ORDINARY_MODE = 0o666
"""The mode of a file without secrets: the umask decides who reads it."""


@contextmanager
def replacing(path: Path, *, mode: int = 0o600, draft: Path | None = None) -> Iterator[BinaryIO]:
    """Yields a file that takes the place of ``path`` if the block succeeds. Blocks. Raises OSError.

    No reader sees it half written, but a power cut may lose it: :func:`replace_file` waits for the disk. The file is at ``draft``
    meanwhile, and stays there after a failure. Processes that write at the same time each need their own ``draft``.
    """
    draft = draft or path.with_name(f".{path.name}.new")
    with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as file:
        yield file
    draft.replace(path)


def replace_file(path: Path, content: bytes) -> None:
    """Writes a file whole or not at all, so that it outlives a power cut. Only its owner reads it. Blocks. Raises OSError."""
    make_folder(path.parent)
    with replacing(path) as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    try:
        sync_folder(path.parent)
    except OSError:
        note_step(f"the file {path.name} is replaced")
        raise


def make_folder(folder: Path) -> None:
    """Makes a folder and its parents, where they are missing. Raises OSError."""
    if not presence.is_dir(folder):
        make_folder(folder.parent)
        folder.mkdir(mode=0o700, exist_ok=True)
        sync_folder(folder.parent)


def sync_folder(folder: Path) -> None:
    """Makes the names in a folder durable. Raises OSError."""
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


@contextmanager
def locked(path: Path) -> Iterator[int]:
    """Yields the file at ``path``, open to append, while no other process or thread has it. Blocks. Raises OSError."""
    make_folder(path.parent)
    handle = os.open(path, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600)
    try:
        fcntl.flock(handle, fcntl.LOCK_EX)
        yield handle
    finally:
        os.close(handle)
