"""Puts a container's writable layer into a directory of the caller's choice, whatever disk containerd has.

An overlay reports the size and use of the file system that has its upper layer. The container's snapshot stays empty, and only
keeps the image from being collected.
"""

import os
import stat
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.host.runtime.containerd.schema import message


def with_layer_in(directory: Path, mounts: Sequence[Any]) -> list[Any]:
    """Returns the mounts of an overlayfs snapshot, changed so that they write into ``directory``. Blocks. Raises OSError."""
    (root,) = mounts
    options = dict(option.partition("=")[::2] for option in root.options)
    upper = directory / "upper"
    work = directory / "work"
    if not presence.exists(work):
        original = os.stat(options.get("upperdir", root.source))
        directory.mkdir(exist_ok=True)
        upper.mkdir(exist_ok=True)
        os.chown(upper, original.st_uid, original.st_gid)
        upper.chmod(stat.S_IMODE(original.st_mode))
        work.mkdir()
    mount = message("containerd.types.Mount")
    if root.type == "bind":  # of an image without layers
        return [mount(type=root.type, source=str(upper), options=root.options)]
    options |= {"upperdir": str(upper), "workdir": str(work), "xino": "auto"}  # with xino all files have one device
    return [
        mount(type=root.type, source=root.source, options=[f"{key}={value}" if value else key for key, value in options.items()])
    ]
