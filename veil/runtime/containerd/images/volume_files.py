"""Fills new volumes with the files that an image has at their place, as Docker's named volumes are. Blocks."""

import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path, PurePosixPath
from typing import Any

from veil.errors import ContainerFailed
from veil.processes import subprocesses
from veil.runtime.containerd.images.snapshots import least_free_bytes
from veil.runtime.machine.disk_use import remove_tree, tree_bytes
from veil.runtime.machine.mounts import mount, unmount, unmount_below
from veil.runtime.ports import Mount


def is_new(volume: Mount) -> bool:
    """True if nothing was ever in the volume, or its first files were not all put there."""
    return _copied(volume).exists() or not any(volume.source.iterdir())


def fill(volumes: Sequence[Mount], layers: Sequence[Any], point: Path) -> None:
    """Copies the image's files into the volumes.

    ``layers`` are the mounts of a snapshot of the image, and ``point`` is where it may be mounted.

    Raises ContainerFailed where the disk has no room, OSError.
    """
    with _root(layers, point) as root:
        for volume in volumes:
            if not _copied(volume).exists() and (found := _inside(root, volume.destination)) is not None:
                _copy(found, volume)
    for volume in volumes:
        if (copied := _copied(volume)).exists():
            for entry in copied.iterdir():
                entry.rename(volume.source / entry.name)
            copied.rmdir()


def _copied(volume: Mount) -> Path:
    """Where files are once all are there, until they are in the volume: a copy that was broken off is none."""
    return volume.source.with_name(f".{volume.source.name}.image")


def _copy(found: Path, volume: Mount) -> None:
    needed, free = tree_bytes(found, inodes_count=True), shutil.disk_usage(volume.source).free
    if free - needed < least_free_bytes(free):
        raise ContainerFailed(
            f"the image has {needed >> 20} MiB at {volume.destination}, for which the disk has no room",
            hint="make room on the node",
        )
    new = _copied(volume).with_suffix(".new")
    remove_tree(new)
    new.mkdir(mode=0o700)
    command = ["cp", "--archive", "--", f"{found}/.", str(new)]
    done = subprocesses.run(command, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode:
        raise ContainerFailed(f"the image's files at {volume.destination} are not copied: {done.stderr.strip()[-200:]}")
    new.rename(_copied(volume))


@contextmanager
def _root(layers: Sequence[Any], point: Path) -> Iterator[Path]:
    """The image's files in one place."""
    (whole,) = layers
    if whole.type != "overlay":
        yield Path(whole.source)
        return
    unmount_below(point)
    point.mkdir(parents=True, exist_ok=True)
    mount(point, whole.type, ",".join(whole.options))
    try:
        yield point
    finally:
        unmount(point)
        point.rmdir()


def _inside(root: Path, path: str) -> Path | None:
    """The image's directory; None where it has none, or a link on the way, which could lead out."""
    found = root
    for part in PurePosixPath(path).parts[1:]:
        found = found / part
        if found.is_symlink() or not found.is_dir():
            return None
    return found
