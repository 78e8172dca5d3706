"""Copies files to and from a container, as `kubectl cp` does: by a tar that a command there packs or unpacks.

A thread works on the tar and asks the event loop for each piece. What comes from a container is not trusted: only files and
directories below the named path are accepted, and they are moved into place once all have arrived.
"""

import asyncio
import contextlib
import os
import posixpath
import shutil
import tarfile
import tempfile
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager
from pathlib import Path, PurePosixPath

from veil.base import presence
from veil.client.command_line.output import print_warning
from veil.client.execs import Channels
from veil.errors import ConfigInvalid, ContainerFailed, InvalidInput, NotFound

Run = Callable[[list[str], bool], AbstractAsyncContextManager[Channels]]
"""Starts a command in the container, with or without input."""

PIECE_BYTES = 128 * tarfile.BLOCKSIZE
COMPLAINT_MAX_BYTES = 4096
_GREW = "file changed as we read it"
"""GNU tar prints this for a file that grows, such as a log, and then exits with 1."""


async def send(run: Run, source: Path, destination: str) -> None:
    """Copies ``source`` to ``destination``, or into it where that is a directory. Raises ConfigInvalid, ContainerFailed."""
    source_name = _own_name(source)
    is_folder = destination.endswith("/") or await _is_directory(run, destination)
    folder, name = (destination, source_name) if is_folder else posixpath.split(destination)
    async with run(["tar", "xmf", "-", "-C", folder or "."], True) as channels:
        tar_input = _Input(channels)
        packing = asyncio.create_task(asyncio.to_thread(_pack, source, name or source_name, tar_input))
        try:
            complaint = b""
            async for _, data in channels.output():
                complaint = (complaint + data)[:COMPLAINT_MAX_BYTES]
            tar_input.is_over = True
            await _packed(packing)
        finally:
            tar_input.is_over = True
            packing.cancel()
    _check(channels.exit_code, complaint)


async def fetch(run: Run, source: str, destination: Path) -> None:
    """Copies ``source`` to ``destination``, or into it where that is a directory.

    Raises NotFound, ConfigInvalid, ContainerFailed.
    """
    folder, name = posixpath.split(posixpath.normpath(source or "."))
    if name in ("", "..", "."):
        folder = source
        name = "."
    target = _target(destination, name)
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".veil-cp-") as scratch:
        async with run(["tar", "cf", "-", "-C", folder or ".", f"./{name}"], False) as channels:
            tar_output = _Output(channels.output())
            skipped = await asyncio.to_thread(_unpack, tar_output, Path(scratch))
        complaint = bytes(tar_output.complaint)
        if channels.exit_code != 1 or not complaint.strip() or any(_GREW not in line for line in _lines(complaint)):
            _check(channels.exit_code, complaint)
        _settle(Path(scratch, name), target)
    for skipped_name in skipped:
        print_warning(f"{skipped_name} was left out: it is a link or a special file")


def _own_name(source: Path) -> str:
    if not presence.exists(source):
        raise ConfigInvalid(f"{source}: there is no such file", hint="POD:PATH is a file in a container")
    return source.resolve().name


def _target(destination: Path, name: str) -> Path:
    target = destination / name if presence.is_dir(destination) else destination
    if not presence.is_dir(target.parent):
        raise ConfigInvalid(f"{target.parent}: there is no such directory", hint="make it first")
    return target


async def _packed(packing: asyncio.Task[None]) -> None:
    """Waits for the packing thread, and raises the error that kept it from reading a file.

    It ignores a command that ends before the tar does: that command has all it needs, or reports what it lacks.
    """
    with contextlib.suppress(BrokenPipeError):
        await packing


def _check(exit_code: int | None, complaint: bytes) -> None:
    if exit_code:
        message = "; ".join(_lines(complaint)) or f"tar ended with {exit_code}"
        raise ContainerFailed(f"in the container: {message}", hint="see `veil exec POD -- ls -l`")


def _lines(complaint: bytes) -> list[str]:
    return [line for line in complaint.decode(errors="replace").splitlines() if line.strip()]


async def _is_directory(run: Run, path: str) -> bool:
    """True if ``path`` is a directory in the container. In an image without the command `test`, every path counts as a file."""
    try:
        async with run(["test", "-d", path], False) as channels:
            async for _ in channels.output():
                pass
            return channels.exit_code == 0
    except ContainerFailed:
        return False


class _Input:
    """Sends the tar that is written to it to the command's input."""

    def __init__(self, channels: Channels) -> None:
        self._channels = channels
        self._loop = asyncio.get_running_loop()
        self.is_over = False

    def write(self, data: bytes) -> int:
        if self.is_over:
            raise BrokenPipeError("the command has ended")
        asyncio.run_coroutine_threadsafe(self._channels.write(bytes(data)), self._loop).result()
        return len(data)

    def end(self) -> None:
        asyncio.run_coroutine_threadsafe(self._channels.end_input(), self._loop).result()


class _Output:
    """Reads a tar from the command's output. ``complaint`` collects the command's standard error."""

    def __init__(self, pieces: AsyncIterator[tuple[int, bytes]]) -> None:
        self._pieces = pieces
        self._loop = asyncio.get_running_loop()
        self._left = b""
        self.complaint = bytearray()

    def read(self, size: int) -> bytes:
        while not self._left:
            piece = asyncio.run_coroutine_threadsafe(self._next(), self._loop).result()
            if piece is None:
                return b""
            self._left = piece
        data = self._left[:size]
        self._left = self._left[size:]
        return data

    async def _next(self) -> bytes | None:
        async for stream, data in self._pieces:
            if stream == 1:
                return data
            self.complaint += data[: COMPLAINT_MAX_BYTES - len(self.complaint)]
        return None


def _pack(source: Path, name: str, tar_input: _Input) -> None:
    def clear_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
        """Removes the owner, because this machine's users mean nothing in the container."""
        member.uid = 0
        member.gid = 0
        member.uname = ""
        member.gname = ""
        return member

    with tarfile.open(fileobj=tar_input, mode="w|", bufsize=PIECE_BYTES, format=tarfile.GNU_FORMAT) as tar:  # type: ignore[call-overload]
        tar.add(source.resolve(), name, filter=clear_owner)
    tar_input.end()


def _unpack(tar_output: _Output, folder: Path) -> list[str]:
    """Unpacks files and directories, and returns the names of what it left out. Raises InvalidInput."""
    skipped = []
    try:
        with tarfile.open(fileobj=tar_output, mode="r|", bufsize=PIECE_BYTES) as tar:  # type: ignore[call-overload]
            for member in tar:
                path = folder / _inside(member.name)
                if member.issparse():
                    raise InvalidInput(
                        f"the container sent {member.name!r} as a sparse file, which could fill the disk",
                        hint="unset TAR_OPTIONS in the container",
                    )
                if member.isdir():
                    path.mkdir(parents=True, exist_ok=True)
                elif member.isreg() and (content := tar.extractfile(member)) is not None:
                    path.parent.mkdir(parents=True, exist_ok=True)
                    with path.open("wb") as file:
                        shutil.copyfileobj(content, file, PIECE_BYTES)
                    path.chmod(member.mode & 0o777 | 0o600)
                    os.utime(path, (member.mtime, member.mtime))
                elif member.islnk() and presence.is_file(link_target := folder / _inside(member.linkname)):
                    shutil.copy2(link_target, path)
                else:
                    skipped.append(member.name)
    except tarfile.ReadError as error:
        if any(folder.iterdir()):
            raise InvalidInput(f"what the container sent is not a complete tar archive: {error}", hint="try again") from error
    while tar_output.read(PIECE_BYTES):
        pass
    return skipped


def _inside(name: str) -> PurePosixPath:
    path = PurePosixPath(name)
    if path.is_absolute() or ".." in path.parts:
        raise InvalidInput(f"the container sent a file for {name!r}, which is outside of what was asked for")
    return path


def _settle(arrived: Path, target: Path) -> None:
    if not presence.exists(arrived):
        raise NotFound("nothing of it can be copied", hint="links and devices are left out")
    _put(arrived, target)


def _put(arrived: Path, target: Path) -> None:
    """Replaces ``target`` with what arrived; directories that are there keep their other files. Raises ConfigInvalid."""
    if presence.is_dir(arrived) and presence.is_dir(target):
        for entry in arrived.iterdir():
            _put(entry, target / entry.name)
        return
    try:
        os.replace(arrived, target)  # noqa: TID251 - what tar has unpacked
    except OSError as error:
        raise ConfigInvalid(f"{target}: cannot be replaced: {error.strerror}", hint="copy to another place") from error
