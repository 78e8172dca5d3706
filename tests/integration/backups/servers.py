"""A real S3 server and a real sshd on 127.0.0.1."""

import contextlib
import socket
import subprocess
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

from tests.integration.backups.claims import TOOLS
from tests.waiting import GaveUp, blocking_until

MINIO = TOOLS / "minio" / "bin" / "minio"
LOGIN = {"AWS_ACCESS_KEY_ID": "the-tests-user", "AWS_SECRET_ACCESS_KEY": "the-tests-secret"}

STARTS = 3
"""Another test can take a port between its choice and the server's start."""


@contextlib.contextmanager
def _serving(command: Callable[[int], list[str]], variables: dict[str, str], ask: Callable[[int], bool]) -> Iterator[int]:
    for _ in range(STARTS):
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        with subprocess.Popen(command(port), env=variables, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
            try:
                if _answers(server, port, ask):
                    yield port
                    return
            finally:
                server.kill()
    raise AssertionError(f"{command(0)} does not start")


def _answers(server: subprocess.Popen[bytes], port: int, ask: Callable[[int], bool]) -> bool:
    with contextlib.suppress(GaveUp):
        blocking_until(lambda: server.poll() is not None or ask(port), 90, every_s=0.05, despite=(OSError,))
        return server.poll() is None
    return False


def s3_server(home: Path) -> contextlib.AbstractContextManager[int]:
    """Yields its port."""

    def ask(port: int) -> bool:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{port}/minio/health/cluster", timeout=10):
            return True

    variables = dict(zip(("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"), LOGIN.values(), strict=True))
    variables |= {"HOME": str(home), "MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "MINIO_CI_CD": "on"}
    return _serving(lambda port: [str(MINIO), "server", "--quiet", f"--address=127.0.0.1:{port}", f"{home}/s3"], variables, ask)


def sftp_server(home: Path) -> contextlib.AbstractContextManager[int]:
    """Yields its port. It has the key ``host`` and admits the key ``user``; ``other`` is a third one."""

    def ask(port: int) -> bool:
        with socket.create_connection(("127.0.0.1", port), timeout=10) as connection:
            return connection.recv(4) == b"SSH-"

    for name in ("host", "user", "other"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / name], check=True)
    Path("/run/sshd").mkdir(exist_ok=True)
    (home / "config").write_text(
        f"ListenAddress 127.0.0.1\nHostKey {home}/host\nAuthorizedKeysFile {home}/user.pub\nPasswordAuthentication no\n"
        "KbdInteractiveAuthentication no\nUsePAM no\nStrictModes no\nPermitRootLogin yes\nPidFile none\n"
        "KexAlgorithms curve25519-sha256\nSubsystem sftp internal-sftp\nForceCommand internal-sftp\n"
    )
    return _serving(lambda port: ["/usr/sbin/sshd", "-D", "-e", "-f", f"{home}/config", "-p", str(port)], {}, ask)
