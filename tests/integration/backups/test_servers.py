"""Copies on S3 and SFTP, and where restic's connections may go."""

import asyncio
import contextlib
import shutil
import socket
import ssl
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.integration.backups.claims import CopiedClaim, described, fails
from tests.integration.backups.servers import LOGIN, MINIO, s3_server, sftp_server
from veil.features.backups.restic.failures import BackupFailed

NAME = "s3.example.test"
Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


@pytest.fixture(scope="module")
def s3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    if not MINIO.exists():
        pytest.skip("no S3 server: `make .setup/minio/bin/minio` installs it")
    with s3_server(tmp_path_factory.mktemp("s3")) as port:
        yield port


@pytest.fixture(scope="module")
def sftp(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[int, Path]]:
    home = tmp_path_factory.mktemp("sshd")
    with sftp_server(home) as port:
        yield port, home


@pytest.fixture
def resolved(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The addresses that NAME has, one for each question; the last one stays."""
    addresses, real = ["127.0.0.1"], socket.getaddrinfo

    def resolve(name: str, *more: Any, **options: Any) -> Any:
        return real((addresses.pop(0) if addresses[1:] else addresses[0]) if name == NAME else name, *more, **options)

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    return addresses


@contextlib.asynccontextmanager
async def listening(handle: Handler, tls: ssl.SSLContext | None = None) -> AsyncIterator[int]:
    tasks: list[asyncio.Task[None]] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            await handle(reader, writer)
        finally:
            writer.transport.abort()

    async with await asyncio.start_server(
        lambda *streams: tasks.append(asyncio.create_task(serve(*streams))), "127.0.0.1", 0, ssl=tls
    ) as server:
        yield server.sockets[0].getsockname()[1]
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


def forwarding(port: int) -> Handler:
    async def pump(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while chunk := await reader.read(1 << 16):
                writer.write(chunk)
        finally:
            writer.close()

    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        answers, requests = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(pump(reader, requests), pump(answers, writer), return_exceptions=True)

    return handle


def on_s3(claim: CopiedClaim, server: str) -> None:
    claim.secret |= {**LOGIN, "RESTIC_REPOSITORY": f"s3:{server}/copies/{claim.home.name}"}


def on_sftp(claim: CopiedClaim, port: int, keys: Path, *, user: str = "user", host: str = "host") -> None:
    claim.secret |= {
        "RESTIC_REPOSITORY": f"sftp://root@127.0.0.1:{port}/{claim.folder}",
        "ssh-privatekey": (keys / user).read_text(),
        "known_hosts": f"[127.0.0.1]:{port} {(keys / f'{host}.pub').read_text()}",
    }


async def comes_back(claim: CopiedClaim) -> None:
    before = described(claim.data)
    await claim.copy()
    shutil.rmtree(claim.data)
    await claim.restore()
    assert described(claim.data) == before


@pytest.mark.usefixtures("resolved")
async def test_s3_by_its_name_with_a_certificate_of_its_own(claim: CopiedClaim, s3: int) -> None:
    certificate, key = claim.home / "crt", claim.home / "key"
    request = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={NAME} -addext subjectAltName=DNS:{NAME}"
    subprocess.run(["openssl", *request.split(), "-out", certificate, "-keyout", key], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    async with listening(forwarding(s3), tls) as port:
        on_s3(claim, f"https://{NAME}:{port}")
        with fails("ServerUntrusted"):
            await claim.copies()
        claim.secret["ca.crt"] = certificate.read_text()
        await comes_back(claim)


@pytest.mark.usefixtures("resolved")
async def test_s3_says_whether_it_is_empty_or_closed(claim: CopiedClaim, s3: int) -> None:
    for host in ("127.0.0.1", NAME):
        on_s3(claim, f"http://{host}:{s3}")
        assert await claim.copies() == ()
    claim.secret["AWS_SECRET_ACCESS_KEY"] = "another"
    with fails("RepositoryAccessDenied"):
        await claim.copies()


async def test_sftp(claim: CopiedClaim, sftp: tuple[int, Path]) -> None:
    on_sftp(claim, *sftp, host="other")
    with fails("ServerUntrusted"):
        await claim.copies()
    on_sftp(claim, *sftp, user="other")
    with fails("RepositoryAccessDenied"):
        await claim.copies()
    on_sftp(claim, *sftp)
    await comes_back(claim)
    shutil.rmtree(claim.folder)
    assert await claim.copies() == ()


async def test_a_server_that_is_away_or_silent_is_not_empty(claim: CopiedClaim, sftp: tuple[int, Path]) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        on_s3(claim, f"http://127.0.0.1:{closed.getsockname()[1]}")
        with fails("RepositoryUnreachable", "refuses"):
            await claim.copies()
        on_sftp(claim, closed.getsockname()[1], sftp[1])
        with fails("RepositoryUnreachable", "refuses"):
            await claim.restore()
    claim.set(stall_s=1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        on_s3(claim, f"http://127.0.0.1:{silent.getsockname()[1]}")
        with fails("RepositoryUnreachable", "not answered"):
            await claim.copies()


@pytest.mark.usefixtures("resolved")
async def test_a_server_that_the_operator_has_not_allowed_gets_no_connection(claim: CopiedClaim, sftp: tuple[int, Path]) -> None:
    claim.set(hosts=())
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        for place in (f"http://127.0.0.1:{port}", f"https://{NAME}:{port}"):
            on_s3(claim, place)
            with fails("RepositoryForbidden"):
                await claim.copies()
        on_sftp(claim, port, sftp[1])
        with fails("RepositoryForbidden"):
            await claim.copies()
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()


async def test_a_name_is_judged_each_time_that_it_is_resolved(claim: CopiedClaim, resolved: list[str]) -> None:
    async def hang_up(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read(1)

    resolved.append("127.0.0.2")
    async with listening(hang_up) as port:
        with socket.create_server(("127.0.0.2", port)) as other:
            on_s3(claim, f"http://{NAME}:{port}")
            with fails("RepositoryForbidden"):
                await claim.copies()
            other.setblocking(False)
            with pytest.raises(BlockingIOError):
                other.accept()


async def test_a_redirect_leads_nowhere(claim: CopiedClaim) -> None:
    asked = asyncio.Event()
    with socket.create_server(("127.0.0.1", 0)) as other:
        location = f"http://127.0.0.1:{other.getsockname()[1]}/"

        async def redirect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            while await reader.readuntil(b"\r\n\r\n"):
                asked.set()
                writer.write(f"HTTP/1.1 307 Moved\r\nLocation: {location}\r\nContent-Length: 0\r\n\r\n".encode())

        async with listening(redirect) as port:
            on_s3(claim, f"http://127.0.0.1:{port}")
            with pytest.raises(BackupFailed):
                await claim.copies()
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()
    assert asked.is_set()
