"""Copies files to and from a container, as `kubectl cp` does: by a tar that a command there packs or unpacks.

A thread works on the tar and asks the event loop for each piece. What comes from a container is not trusted: only files and
directories are taken, below the place that was named, and they are put there when all of them have arrived.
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

from veil.cli.output import print_warning
from veil.client.execs import Channels
from veil.errors import ConfigInvalid, ContainerFailed, InvalidInput, NotFound

Run = Callable[[list[str], bool], AbstractAsyncContextManager[Channels]]
"""Begins a command in the container, with or without input."""

PIECE_BYTES = 128 * tarfile.BLOCKSIZE
COMPLAINT_MAX_BYTES = 4096
_GREW = "file changed as we read it"
"""GNU tar says this of logs, before it ends with 1."""


async def send(run: Run, source: Path, destination: str) -> None:
    """Copies ``source`` to ``destination``, or into it where that is a directory. Raises ConfigInvalid, ContainerFailed."""
    own = _own_name(source)
    is_folder = destination.endswith("/") or await _is_directory(run, destination)
    folder, name = (destination, own) if is_folder else posixpath.split(destination)
    async with run(["tar", "xmf", "-", "-C", folder or "."], True) as channels:
        into = _Input(channels)
        packing = asyncio.create_task(asyncio.to_thread(_pack, source, name or own, into))
        try:
            complaint = b""
            async for _, data in channels.output():
                complaint = (complaint + data)[:COMPLAINT_MAX_BYTES]
            into.is_over = True
            await _packed(packing)
        finally:
            into.is_over = True
            packing.cancel()
    _check(channels.exit_code, complaint)


async def fetch(run: Run, source: str, destination: Path) -> None:
    """Copies ``source`` to ``destination``, or into it where that is a directory.

    Raises NotFound, ConfigInvalid, ContainerFailed.
    """
    folder, name = posixpath.split(posixpath.normpath(source or "."))
    if name in ("", "..", "."):
        folder, name = source, "."
    target = _target(destination, name)
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".veil-cp-") as scratch:
        async with run(["tar", "cf", "-", "-C", folder or ".", f"./{name}"], False) as channels:
            out = _Output(channels.output())
            skipped = await asyncio.to_thread(_unpack, out, Path(scratch))
        complaint = bytes(out.complaint)
        if channels.exit_code != 1 or not complaint.strip() or any(_GREW not in line for line in _lines(complaint)):
            _check(channels.exit_code, complaint)
        _settle(Path(scratch, name), target)
    for one in skipped:
        print_warning(f"{one} was left out: it is a link or a special file")


def _own_name(source: Path) -> str:
    if not source.exists():
        raise ConfigInvalid(f"{source}: there is no such file", hint="INSTANCE:PATH is a file in a container")
    return source.resolve().name


def _target(destination: Path, name: str) -> Path:
    target = destination / name if destination.is_dir() else destination
    if not target.parent.is_dir():
        raise ConfigInvalid(f"{target.parent}: there is no such directory", hint="make it first")
    return target


async def _packed(packing: asyncio.Task[None]) -> None:
    """Raises what kept files from being read. A command that ends before the tar does has all it needs, or says what it lacks."""
    with contextlib.suppress(BrokenPipeError):
        await packing


def _check(exit_code: int | None, complaint: bytes) -> None:
    if exit_code:
        said = "; ".join(_lines(complaint)) or f"tar ended with {exit_code}"
        raise ContainerFailed(f"in the container: {said}", hint="see `veil exec INSTANCE -- ls -l`")


def _lines(complaint: bytes) -> list[str]:
    return [line for line in complaint.decode(errors="replace").splitlines() if line.strip()]


async def _is_directory(run: Run, path: str) -> bool:
    """An image without the command `test` is asked nothing: the path is taken for a file's then."""
    try:
        async with run(["test", "-d", path], False) as channels:
            async for _ in channels.output():
                pass
            return channels.exit_code == 0
    except ContainerFailed:
        return False


class _Input:
    """Takes a tar, and sends it to the command's input."""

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
    """Reads a tar from the command's output. ``complaint`` is what the command says beside it."""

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
        data, self._left = self._left[:size], self._left[size:]
        return data

    async def _next(self) -> bytes | None:
        async for stream, data in self._pieces:
            if stream == 1:
                return data
            self.complaint += data[: COMPLAINT_MAX_BYTES - len(self.complaint)]
        return None


def _pack(source: Path, name: str, into: _Input) -> None:
    def unowned(member: tarfile.TarInfo) -> tarfile.TarInfo:
        """Users of this machine mean nothing in the container."""
        member.uid = member.gid = 0
        member.uname = member.gname = ""
        return member

    with tarfile.open(fileobj=into, mode="w|", bufsize=PIECE_BYTES, format=tarfile.GNU_FORMAT) as tar:  # type: ignore[call-overload]
        tar.add(source.resolve(), name, filter=unowned)
    into.end()


def _unpack(out: _Output, into: Path) -> list[str]:
    """Gives back the names of what was left out. Raises InvalidInput."""
    skipped = []
    try:
        with tarfile.open(fileobj=out, mode="r|", bufsize=PIECE_BYTES) as tar:  # type: ignore[call-overload]
            for member in tar:
                path = into / _inside(member.name)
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
                elif member.islnk() and (first := into / _inside(member.linkname)).is_file():
                    shutil.copy2(first, path)
                else:
                    skipped.append(member.name)
    except tarfile.ReadError as error:
        if any(into.iterdir()):
            raise InvalidInput(f"what the container sent is not a complete tar archive: {error}", hint="try again") from error
    while out.read(PIECE_BYTES):
        pass
    return skipped


def _inside(name: str) -> PurePosixPath:
    path = PurePosixPath(name)
    if path.is_absolute() or ".." in path.parts:
        raise InvalidInput(f"the container sent a file for {name!r}, which is outside of what was asked for")
    return path


def _settle(arrived: Path, target: Path) -> None:
    if not arrived.exists():
        raise NotFound("nothing of it can be copied", hint="links and devices are left out")
    _put(arrived, target)


def _put(arrived: Path, target: Path) -> None:
    """Replaces ``target`` with what arrived; directories that are there keep their other files. Raises ConfigInvalid."""
    if arrived.is_dir() and target.is_dir():
        for one in arrived.iterdir():
            _put(one, target / one.name)
        return
    try:
        os.replace(arrived, target)  # noqa: TID251 - what tar has unpacked
    except OSError as error:
        raise ConfigInvalid(f"{target}: cannot be replaced: {error.strerror}", hint="copy to another place") from error
