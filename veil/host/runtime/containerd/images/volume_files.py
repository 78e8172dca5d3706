"""Fills new volumes with the files that an image has at their place, as Docker's named volumes are. Blocks."""

import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path, PurePosixPath
from typing import Any

from veil.base import presence
from veil.base.processes import subprocesses
from veil.errors import ContainerFailed
from veil.host.runtime.containerd.images.snapshots import least_free_bytes
from veil.host.runtime.machine.disk_use import remove_tree, tree_bytes
from veil.host.runtime.machine.mounts import mount, unmount, unmount_below
from veil.host.runtime.machine.projects import join_project
from veil.host.runtime.ports import Mount


def is_new(volume: Mount) -> bool:
    """True if the volume is empty, or if moving the image's files into it was interrupted."""
    return presence.exists(_copied(volume)) or not any(volume.source.iterdir())


def fill(volumes: Sequence[Mount], layers: Sequence[Any], point: Path) -> None:
    """Copies the image's files into the volumes.

    ``layers`` are the mounts of a snapshot of the image, and ``point`` is where it may be mounted.

    Raises ContainerFailed where the disk has no room, OSError.
    """
    with _root(layers, point) as root:
        for volume in volumes:
            if not presence.exists(_copied(volume)) and (image_directory := _inside(root, volume.destination)) is not None:
                _copy(image_directory, volume)
    for volume in volumes:
        if presence.exists(copied := _copied(volume)):
            for entry in copied.iterdir():
                entry.rename(volume.source / entry.name)
            copied.rmdir()


def _copied(volume: Mount) -> Path:
    """Returns where a complete copy waits until it is moved into the volume. An interrupted copy never gets this name."""
    return volume.source.with_name(f".{volume.source.name}.image")


def _copy(image_directory: Path, volume: Mount) -> None:
    needed = tree_bytes(image_directory, inodes_count=True)
    free = shutil.disk_usage(volume.source.parent).free
    if free - needed < least_free_bytes(free):
        raise ContainerFailed(
            f"the image has {needed >> 20} MiB at {volume.destination}, for which the disk has no room",
            hint="make room on the node",
        )
    new = _copied(volume).with_suffix(".new")
    remove_tree(new)
    new.mkdir(mode=0o700)
    join_project(new, volume.source)
    command = ["cp", "--archive", "--", f"{image_directory}/.", str(new)]
    result = subprocesses.run(command, capture_output=True, text=True, errors="replace", check=False)
    if result.returncode:
        raise ContainerFailed(f"the image's files at {volume.destination} are not copied: {result.stderr.strip()[-200:]}")
    new.rename(_copied(volume))


@contextmanager
def _root(layers: Sequence[Any], point: Path) -> Iterator[Path]:
    """Yields a directory with all the image's files, and mounts the layers at ``point`` if that takes an overlay."""
    (snapshot_mount,) = layers
    if snapshot_mount.type != "overlay":
        yield Path(snapshot_mount.source)
        return
    unmount_below(point)
    point.mkdir(parents=True, exist_ok=True)
    mount(point, snapshot_mount.type, ",".join(snapshot_mount.options))
    try:
        yield point
    finally:
        unmount(point)
        point.rmdir()


def _inside(root: Path, path: str) -> Path | None:
    """Returns the image's directory at ``path``; None if there is none, or if the way has a link, which could lead out."""
    directory = root
    for part in PurePosixPath(path).parts[1:]:
        directory = directory / part
        if presence.is_symlink(directory) or not presence.is_dir(directory):
            return None
    return directory
