"""Resolves an image's ``user[:group]``, by number or by a name in the image's own passwd and group files.

The files are looked for in the layers of the image's snapshot, top first, without mounting anything. They come from the image and
are not trusted: a symbolic link leads to another path of the image, never out of it, and reading is bounded. Source: the OCI
image specification's ``User``: without a group, the user's own and its further groups apply.
"""

import asyncio
import os
import stat
from collections.abc import Iterable, Sequence
from pathlib import Path, PurePosixPath
from typing import Any

from veil.errors import ContainerFailed
from veil.host.runtime.containerd.connection import ContainerdConnection
from veil.host.runtime.containerd.images.snapshots import Snapshots
from veil.host.runtime.containerd.spec import User
from veil.host.runtime.locks import Locks
from veil.host.runtime.machine.userns import IDS

MAX_FILE_BYTES = 1 << 20
MAX_LINKS = 8
"""How many symbolic links are followed on the way to one file."""

USER_KEPT_S = 60.0
"""How long the answer for one container serves the next ones."""


class ImageUsers:
    """Finds users in images. Replicas that start together share one lookup: a chain id names the content of all layers."""

    def __init__(self, connection: ContainerdConnection, snapshots: Snapshots) -> None:
        self._connection = connection
        self._snapshots = snapshots
        self._found: dict[str, tuple[float, User]] = {}
        self._locks = Locks()

    async def find(self, user: str, chain: str) -> User:
        """Returns the ids of ``user`` in the image whose layers are ``chain``. Raises ContainerFailed."""
        if not needs_files(user):
            return resolve_user(user, ())
        cache_key = f"{chain} {user}"
        async with self._locks[cache_key]:
            now_s = asyncio.get_running_loop().time()
            self._found = {key: entry for key, entry in self._found.items() if now_s - entry[0] < USER_KEPT_S}
            if cache_key in self._found:
                return self._found[cache_key][1]
            resolved_user = await self._resolve_in_image(chain, user)
            self._found[cache_key] = now_s, resolved_user
            return resolved_user

    async def _resolve_in_image(self, chain: str, user: str) -> User:
        """Resolves ``user`` in a temporary snapshot. The lease keeps containerd from collecting the snapshot while it is read."""
        async with self._connection.lease() as lease:
            key = f"user {lease}"
            mounts = await self._snapshots.prepare(key, chain, lease=lease)
            try:
                return await asyncio.to_thread(resolve_user, user, layer_roots(mounts))
            finally:
                await self._snapshots.remove(key)


def needs_files(user: str) -> bool:
    """True if resolving ``user`` needs the image's files. It does not if it is empty, or has both user and group as numbers."""
    return bool(user) and not (":" in user and all(part.isdecimal() for part in user.split(":")))


def layer_roots(mounts: Iterable[Any]) -> list[Path]:
    """Returns the directories a snapshot's mounts consist of, the uppermost first."""
    roots = []
    for mount in mounts:
        if mount.type == "overlay":
            options = dict(option.partition("=")[::2] for option in mount.options)
            roots += [part for part in (options.get("upperdir"), *options.get("lowerdir", "").split(":")) if part]
        else:
            roots.append(mount.source)
    return [Path(root) for root in roots]


def resolve_user(user: str, roots: Sequence[Path]) -> User:
    """Returns the ids of ``user``. Raises ContainerFailed when the image does not know its own user."""
    if not user:
        return User()
    name, _, group = user.partition(":")
    passwd = _read(roots, "passwd") if needs_files(user) else []
    entry = _find(passwd, name) or next((line for line in passwd if name.isdecimal() and int(line[2]) == int(name)), None)
    if entry is None and not name.isdecimal():
        raise ContainerFailed(f"the image's user {name!r} is not in its passwd file", hint="use a numeric USER in the image")
    if entry is None:
        uid = int(name)
        gid = 0
    else:
        uid = int(entry[2])
        gid = int(entry[3])
    groups = _read(roots, "group") if needs_files(user) else []
    if group:
        gid = int(group) if group.isdecimal() else _group_id(groups, group)
    user_name = entry[0] if entry is not None else name
    additional_gids = () if group else tuple(int(line[2]) for line in groups if len(line) > 3 and user_name in line[3].split(","))
    highest = max(uid, gid, *additional_gids)
    if highest >= IDS:
        raise ContainerFailed(
            f"the ID {highest} of the image's user {user!r} is out of range", hint=f"ids go from 0 to {IDS - 1}"
        )
    return User(uid, gid, additional_gids)


def _group_id(groups: list[list[str]], name: str) -> int:
    entry = _find(groups, name)
    if entry is None:
        raise ContainerFailed(f"the image's group {name!r} is not in its group file", hint="use a numeric group in the image")
    return int(entry[2])


def _find(lines: list[list[str]], name: str) -> list[str] | None:
    return next((line for line in lines if line[0] == name), None)


def _read(roots: Sequence[Path], name: str) -> list[list[str]]:
    """Returns the well-formed lines of ``/etc/<name>``, split at the colons."""
    lines = [line.split(":") for line in _content(roots, PurePosixPath("/etc", name)).splitlines()]
    numeric = 4 if name == "passwd" else 3
    return [line for line in lines if len(line) >= numeric and all(part.isdecimal() for part in line[2:numeric])]


def _content(roots: Sequence[Path], path: PurePosixPath) -> str:
    """Returns the content of a regular file of the image; empty when there is none."""
    for _ in range(MAX_LINKS):
        entry = next((entry for root in roots if (entry := _read_in_layer(root, path)) is not None), "")
        if isinstance(entry, str):
            return entry
        path = entry
    return ""


def _read_in_layer(root: Path, path: PurePosixPath) -> str | PurePosixPath | None:
    """Returns what one layer has at ``path``: a file's content, the path that a link on the way leads to, or None."""
    try:
        directory = os.open(root, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    except OSError:
        return None
    try:
        for depth, part in enumerate(path.parts[1:], 2):
            mode = os.stat(part, dir_fd=directory, follow_symlinks=False).st_mode
            if stat.S_ISLNK(mode):
                target = PurePosixPath(*path.parts[: depth - 1], os.readlink(part, dir_fd=directory), *path.parts[depth:])
                return PurePosixPath(os.path.normpath(target))
            if not stat.S_ISDIR(mode) and not (stat.S_ISREG(mode) and depth == len(path.parts)):
                return None
            inner = os.open(part, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=directory)
            os.close(directory)
            directory = inner
        if not stat.S_ISREG(os.fstat(directory).st_mode):
            return None
        return os.read(directory, MAX_FILE_BYTES).decode(errors="replace")
    except OSError:
        return None
    finally:
        os.close(directory)
