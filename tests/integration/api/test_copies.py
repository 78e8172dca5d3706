"""`veil cp` and `kubectl cp` with real tars: every byte arrives, and nothing lands outside of the place that was named."""

import asyncio
import contextlib
import io
import random
import tarfile
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.api import FakeNode, an_instance
from tests.seeds import seed_or
from veil.base.types import Obj
from veil.cli.main import run
from veil.errors import ContainerFailed
from veil.host.runtime.ports import ExecSession

Run = Callable[..., Awaitable[Any]]
SEED = seed_or(7)


class Running:
    """Implements ExecSession: a program of this machine."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process = process
        self._pieces: asyncio.Queue[tuple[int, bytes] | None] = asyncio.Queue()
        self._reading = asyncio.gather(self._hear(1, process.stdout), self._hear(2, process.stderr))
        self._reading.add_done_callback(lambda _: self._pieces.put_nowait(None))

    async def _hear(self, stream: int, source: asyncio.StreamReader | None) -> None:
        assert source is not None
        while data := await source.read(30_000):
            self._pieces.put_nowait((stream, data))

    async def write(self, data: bytes) -> None:
        assert self._process.stdin is not None
        with contextlib.suppress(ConnectionError):
            self._process.stdin.write(data)
            await self._process.stdin.drain()

    async def end_input(self) -> None:
        assert self._process.stdin is not None
        self._process.stdin.close()

    async def read(self) -> tuple[int, bytes] | None:
        return await self._pieces.get()

    async def resize(self, columns: int, rows: int) -> None: ...

    async def wait(self) -> int:
        return await self._process.wait()

    async def close(self) -> None:
        if self._process.returncode is None:
            self._process.kill()
        await self._process.wait()
        await self._reading


@pytest.fixture
def container(served: FakeNode, tmp_path: Path) -> Path:
    """Where commands run that are meant for the container of hello-1-0."""
    served.store.put(an_instance(node="n1"))
    root = tmp_path / "container"
    root.mkdir()

    async def open_exec(instance: Obj, *, container: str, command: Sequence[str], tty: bool, user: str) -> ExecSession:
        pipe = asyncio.subprocess.PIPE
        try:
            return Running(await asyncio.create_subprocess_exec(*command, cwd=root, stdin=pipe, stdout=pipe, stderr=pipe))
        except FileNotFoundError as error:
            raise ContainerFailed(f"{command[0]} is not in the image") from error

    served.execs.open_exec = open_exec  # type: ignore[method-assign]
    return root


@pytest.fixture(params=["veil", "kubectl", "kubectl before 1.30"])
def cp(request: pytest.FixtureRequest, kubeconfig: Path, kubectl: Run, container: Path) -> Run:
    """Gives back the exit code."""

    async def by_veil(*words: str) -> int:
        return await asyncio.to_thread(run, ["--kubeconfig", str(kubeconfig), "cp", *words])

    async def by_kubectl(*words: str) -> int:
        done = await kubectl("cp", *words, KUBECTL_REMOTE_COMMAND_WEBSOCKETS=str("before" not in request.param).lower())
        print(done.err)
        return int(done.code)

    return by_veil if request.param == "veil" else by_kubectl


def some_files(folder: Path) -> dict[str, bytes]:
    """A tree with every byte, an empty file, one of 3 MB and names of all kinds."""
    print(f"SEED={SEED}")
    made = random.Random(SEED)
    sizes = {"all": 256, "empty": 0, "deep/er/large": 3_000_000, "two words": 511, "größe": 513, "-dash": 512}
    content = {name: bytes(range(256)) if name == "all" else made.randbytes(size) for name, size in sizes.items()}
    for name, data in content.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    (folder / "all").chmod(0o755)
    return content


def read(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


async def test_a_tree_goes_there_and_comes_back(cp: Run, container: Path, tmp_path: Path) -> None:
    content = some_files(tmp_path / "given")
    (container / "srv").mkdir()
    assert await cp(str(tmp_path / "given"), f"hello-1-0:{container}/srv") == 0
    assert read(container / "srv" / "given") == content
    assert (container / "srv" / "given" / "all").stat().st_mode & 0o777 == 0o755
    assert await cp(f"default/hello-1-0:{container}/srv/given", str(tmp_path / "back")) == 0
    assert read(tmp_path / "back") == content


async def test_a_file_gets_the_name_that_is_said(cp: Run, container: Path, tmp_path: Path) -> None:
    (tmp_path / "a").write_bytes(b"\x00\xff\r\n")
    assert await cp(str(tmp_path / "a"), f"hello-1-0:{container}/b") == 0
    assert await cp(f"hello-1-0:{container}/b", str(tmp_path / "c")) == 0
    assert (tmp_path / "c").read_bytes() == b"\x00\xff\r\n"


async def test_what_is_not_there(cp: Run, container: Path, tmp_path: Path) -> None:
    assert await cp(str(tmp_path / "none"), "hello-1-0:/tmp/x") == 1
    assert await cp(f"hello-1-0:{container}/none", str(tmp_path / "x")) == 1 or not (tmp_path / "x").exists()


@pytest.fixture
def veil(kubeconfig: Path, capsys: pytest.CaptureFixture[str]) -> Run:
    async def call(*words: str) -> tuple[int, str]:
        code = await asyncio.to_thread(run, ["--kubeconfig", str(kubeconfig), *words])
        return code, capsys.readouterr().err

    return call


async def test_a_failure_is_told_and_leaves_nothing(veil: Run, container: Path, tmp_path: Path) -> None:
    code, said = await veil("cp", f"hello-1-0:{container}/none", str(tmp_path / "x"))
    assert (code, "No such file" in said, list(tmp_path.glob("*x*"))) == (1, True, []), said
    (tmp_path / "a").write_bytes(bytes(2_000_000))
    code, said = await veil("cp", str(tmp_path / "a"), f"hello-1-0:{container}/no/such/a")
    assert (code, "No such file" in said) == (1, True), said
    assert (await veil("cp", "a", "b"))[0] == 1
    assert (await veil("cp", "hello-1-0:a", "hello-1-0:b"))[0] == 1


@pytest.fixture
def lying(served: FakeNode, container: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[bytes], int]:
    """Sets what the container's tar says: it may be a program that lies."""
    real = served.execs.open_exec

    async def say(instance: Obj, *, container: str, command: Sequence[str], tty: bool, user: str) -> ExecSession:
        return await real(instance, container=container, command=["cat", "lie"], tty=tty, user=user)

    monkeypatch.setattr(served.execs, "open_exec", say)
    return (container / "lie").write_bytes


def hole(size: int) -> bytes:
    """A file of one hole, as GNU tar packs it."""
    head = tarfile.TarInfo("./data")
    head.type, head.size = tarfile.GNUTYPE_SPARSE, 0
    block = bytearray(head.tobuf(tarfile.GNU_FORMAT))
    block[386:410] = b"%011o\0%011o\0" % (size, 0)  # the only piece begins at the end, and is empty
    block[483:495] = b"%011o\0" % size
    block[148:156] = b" " * 8
    block[148:156] = b"%06o\0 " % sum(block)
    return bytes(block) + bytes(1024)


async def test_a_container_cannot_fill_the_disk_with_nothing(veil: Run, lying: Callable[[bytes], int], tmp_path: Path) -> None:
    lying(hole(64 << 20))
    code, said = await veil("cp", "hello-1-0:data", str(tmp_path / "got"))
    assert (code, "as a sparse file" in said) == (1, True), said
    assert not (tmp_path / "got").exists()


async def test_a_container_cannot_write_elsewhere(veil: Run, lying: Callable[[bytes], int], tmp_path: Path) -> None:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name in ("./data/fine", "./data/../../outside"):
            tar.addfile(tarfile.TarInfo(name))
    lying(buffer.getvalue())
    code, said = await veil("cp", "hello-1-0:data", str(tmp_path / "got"))
    assert (code, "outside of what was asked for" in said) == (1, True), said
    assert not (tmp_path / "got").exists()
    assert not list(tmp_path.rglob("outside"))


async def test_links_are_left_out(veil: Run, container: Path, tmp_path: Path) -> None:
    (container / "data").mkdir()
    (container / "data" / "file").write_text("1")
    (container / "data" / "link").symlink_to("/etc/hostname")
    code, said = await veil("cp", "hello-1-0:data", str(tmp_path / "got"))
    assert (code, "link was left out" in said) == (0, True), said
    assert [path.name for path in (tmp_path / "got").iterdir()] == ["file"]
