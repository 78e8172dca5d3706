"""Writes the files of a config or secret while containers have the volume mounted.

Containers can write to a volume that was empty at their start, and leave links in it. So each file is made beside the volume and
moved into it, and no path inside of it is followed.
"""

import os
import stat
import tempfile
from collections.abc import Collection
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

DEPTH_MAX = 32

_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW


class VolumeFile(NamedTuple):
    content: bytes
    mode: int
    group: int | None = None


def put_file(volume: Path, path: str, file: VolumeFile) -> None:
    """Replaces a file whole or not at all, unless it has this content. Raises OSError."""
    *folders, name = path.split("/")
    with ExitStack() as stack:
        folder = opened_folder(volume, folders, stack)
        if not _has_content(folder, name, file.content):
            draft = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=volume.parent))) / "file"
            draft.write_bytes(file.content)
            if file.group is not None and os.geteuid() == 0:  # without root, all programs run as the files' owner
                os.chown(draft, -1, file.group)
            draft.chmod(file.mode)
            os.replace(draft, name, dst_dir_fd=folder)  # noqa: TID251 - into an open folder, on a tmpfs


def make_folder(volume: Path, path: str) -> None:
    """Makes a folder in the volume, with those above it. Raises OSError."""
    with ExitStack() as stack:
        opened_folder(volume, path.split("/"), stack)


def opened_folder(volume: Path, steps: list[str], stack: ExitStack) -> int:
    """Returns a descriptor of a folder in the volume, and makes what is missing. Raises OSError."""
    stack.callback(os.close, folder := os.open(volume, _FOLDER))
    for step in steps:
        with suppress(FileExistsError):
            os.mkdir(step, dir_fd=folder)
        stack.callback(os.close, folder := os.open(step, _FOLDER, dir_fd=folder))
    return folder


def _has_content(folder: int, name: str, content: bytes) -> bool:
    try:
        file = os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=folder)
    except FileNotFoundError:
        return False
    try:
        if not stat.S_ISREG(os.fstat(file).st_mode):
            return False
        with open(f"/proc/self/fd/{file}", "rb") as opened:
            return opened.read(len(content) + 1) == content
    finally:
        os.close(file)


def keep_only(volume: Path, paths: Collection[str]) -> None:
    """Removes the volume's files that are not among ``paths``, or in a folder among them. Raises OSError."""
    for directory, subfolders, names, folder in os.fwalk(volume):
        within = Path(directory).relative_to(volume)
        if len(within.parts) >= DEPTH_MAX:
            subfolders.clear()
        subfolders[:] = [name for name in subfolders if str(within / name) not in paths]
        for name in names:
            if str(within / name) not in paths:
                os.unlink(name, dir_fd=folder)
