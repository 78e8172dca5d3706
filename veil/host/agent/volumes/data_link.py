"""Gives a volume of files a kubelet's layout, in which all files change in one step and reloaders watch one name.

The files lie in a folder that is named after the time. The link ``..data`` leads there, and each top name is a link through it.
A top name that is no link stays what it is, because a container may have mounted it, or something on it.

Source: Kubernetes' pkg/volume/util/atomic_writer.go.
"""

import hashlib
import os
import tempfile
import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path

from veil.base import presence
from veil.host.agent.volumes.files import VolumeFile, opened_folder, put_file
from veil.host.runtime.machine.disk_use import remove_tree

DATA = "..data"
_NEXT = "..data_tmp"


def top_name(path: str) -> str:
    return path.partition("/")[0]


def is_plain(volume: Path, path: str) -> bool:
    """True if the top name of ``path`` exists, and is no link."""
    top = volume / top_name(path)
    return os.path.lexists(top) and not presence.is_symlink(top)


def publish(volume: Path, files: Mapping[str, VolumeFile]) -> None:
    """Makes ``..data`` lead to exactly these files, unless it does. Raises OSError."""
    digest = hashlib.sha256(repr(sorted(files.items())).encode()).hexdigest()
    note = volume.with_name(f".{volume.name}.digest")  # beside the volume, where no container can change it
    if presence.exists(note) and note.read_text() == digest:
        return
    note.write_text("")
    scratch = Path(tempfile.mkdtemp(dir=volume.parent))
    with ExitStack() as stack:
        stack.callback(remove_tree, scratch)
        folder = opened_folder(volume, [], stack)
        seconds, nanoseconds = divmod(time.time_ns(), 10**9)
        draft = scratch / time.strftime(f"..%Y_%m_%d_%H_%M_%S.{nanoseconds:09}", time.gmtime(seconds))
        draft.mkdir()
        draft.chmod(0o755)
        for path, file in files.items():
            put_file(draft, path, file)
        os.rename(draft, draft.name, dst_dir_fd=folder)  # noqa: TID251 - a folder, on a tmpfs
        for name in {DATA, _NEXT}.intersection(os.listdir(folder)):
            if not _target(folder, name):  # a container has made it while the volume was empty
                os.rename(name, scratch / name, src_dir_fd=folder)  # noqa: TID251 - to be removed
        _link(folder, DATA, draft.name)
        names = set(map(top_name, files))
        for name in names:
            if not is_plain(volume, name):
                _link(folder, name, f"{DATA}/{name}")
        for name in set(os.listdir(folder)) - {DATA, draft.name, *names}:
            if _target(folder, name).startswith(f"{DATA}/"):
                os.unlink(name, dir_fd=folder)
            elif name.startswith(".."):
                os.rename(name, scratch / name, src_dir_fd=folder)  # noqa: TID251 - to be removed
    note.write_text(digest)


def _link(folder: int, name: str, target: str) -> None:
    if _target(folder, name) != target:
        with suppress(FileNotFoundError):
            os.unlink(_NEXT, dir_fd=folder)
        os.symlink(target, _NEXT, dir_fd=folder)
        os.replace(_NEXT, name, src_dir_fd=folder, dst_dir_fd=folder)  # noqa: TID251 - a link, on a tmpfs


def _target(folder: int, name: str) -> str:
    try:
        return os.readlink(name, dir_fd=folder)
    except OSError:  # it is missing, or no link
        return ""
