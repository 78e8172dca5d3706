"""The directories that an image's programs write to, where the container's root cannot be written.

Elsewhere they need nothing: what is written there is the container's own, and goes with it.
"""

import posixpath
from collections.abc import Mapping
from pathlib import PurePosixPath
from typing import Any

from veil.runtime.ports import ContainerSpec

_OURS = ("/", "/dev", "/proc", "/run", "/sys")


def image_volumes(image: Mapping[str, Any], spec: ContainerSpec, uid: int, gid: int) -> list[dict[str, Any]]:
    """Mounts for the image's ``Volumes``: in memory, with what the image has there. What is below another mount needs none.

    runc copies what is in a directory, not whose it is. So it is the process's own, and open to all as /tmp is: some programs
    begin as root and go on as another user.
    """
    if not spec.read_only_root:
        return []
    taken = set(map(PurePosixPath, (*_OURS, *(mount.destination for mount in spec.mounts))))
    found: list[dict[str, Any]] = []
    for path in sorted(PurePosixPath(posixpath.normpath(f"/{path.lstrip('/')}")) for path in image.get("Volumes") or ()):
        if taken.isdisjoint((path, *path.parents[:-1])):
            taken.add(path)
            options = ["nosuid", "nodev", "tmpcopyup", "mode=1777", f"uid={uid}", f"gid={gid}"]
            found.append({"destination": str(path), "type": "tmpfs", "source": "tmpfs", "options": options})
    return found
