"""Real Git servers on 127.0.0.1: ``git http-backend`` behind TLS with basic auth, and sshd. And a repository to serve."""

import contextlib
import getpass
import os
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from bench.git_server import PASSWORD, USER, GitRequest, GitServer, Repository
from tests.doubles.ports import free_port
from veil.base.types import Secret
from veil.features.gitops.fetch.fetchd import FetchAnswer
from veil.features.gitops.fetch.remote import Credentials, Remote


def workload(name: str) -> str:
    """One valid Workload."""
    return (
        f'apiVersion: veil.dev/v1alpha1\nkind: Workload\nmetadata: {{name: "{name}"}}\n'
        'spec: {template: {containers: [{name: main, image: "veil.dev/busybox:1", command: [sleep, "999"]}]}}\n'
    )


def names(answer: FetchAnswer) -> dict[str, str]:
    """What was built: the objects' names by file."""
    return {built.file: built.obj["metadata"]["name"] for built in answer.objects}


class Work(Repository):
    """With short words for manifests."""

    def write(self, **files: str) -> None:
        """Workloads: ``a__b="web"`` is one called web, in the file ``a/b.yaml``."""
        for name, workload_name in files.items():
            self.text(f"{name.replace('__', '/')}.yaml", workload(workload_name))

    def commit(self, *options: str, **files: str) -> str:
        self.write(**files)
        return super().commit(*options)

    def push(self, *what: str, **files: str) -> str:
        """Commits ``files`` and pushes; the commit."""
        self.write(**files)
        return super().push(*what)


class Request(GitRequest):
    """Unless the server's ``instead`` has answered."""

    server: HttpsServer
    content: bytes
    """What was sent with it."""

    def do_GET(self) -> None:
        self.content = self.body()
        if self.server.instead(self) or not self.is_known():
            return
        status, headers, data = self.backend(self.content)
        cut = self.server.cut_after
        if cut is not None and self.command == "POST" and len(data) > cut:
            self.answer_part(data, cut, headers)
            return
        self.answer(status, data, **headers)

    def answer_part(self, data: bytes, size: int, headers: dict[str, str]) -> None:
        """The beginning of an answer that is announced whole; then the end, or silence until the client has gone."""
        self.send_response(200)
        for name, value in headers.items():
            self.send_header(name.replace("_", "-"), value)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data[:size])
        self.wfile.flush()
        if self.server.then_waits:
            self.server.wait(self)
        self.close_connection = True


class HttpsServer(GitServer):
    """A test changes its attributes to change its manners."""

    def __init__(self, root: Path, keys: Path) -> None:
        super().__init__(root, keys, Request)
        self.instead: Callable[[Request], bool] = lambda _: False
        self.cut_after: int | None = None
        self.then_waits = False

    @staticmethod
    def wait(request: Request) -> bool:
        """Says nothing until the client has gone."""
        with contextlib.suppress(OSError):
            request.connection.recv(1)
        request.close_connection = True
        return True

    def remote(self, repository: str = "shop.git", password: str = PASSWORD) -> Remote:
        return Remote(
            url=self.url(repository), credentials=Credentials(username=USER, password=Secret(password.encode())), ca=self.ca
        )


class SshServer:
    """sshd with one host key and one user key. While the file ``hang`` exists, it logs in and then says nothing."""

    def __init__(self, root: Path, folder: Path, *, version_2: bool) -> None:
        self.root, self.folder = root, folder
        for name in ("host", "user", "other"):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / name)], check=True)
        self.port = free_port()
        self.hang = folder / "hang"
        shell = folder / "shell"
        shell.write_text(f'#!/bin/sh\n[ -e {self.hang} ] && exec cat >/dev/null\nexec sh -c "$SSH_ORIGINAL_COMMAND"\n')
        shell.chmod(0o755)
        settings = {
            "Port": self.port,
            "ListenAddress": "127.0.0.1",
            "HostKey": folder / "host",
            "AuthorizedKeysFile": folder / "user.pub",
            "PasswordAuthentication": "no",
            "KbdInteractiveAuthentication": "no",
            "UsePAM": "no",
            "StrictModes": "no",
            "PermitRootLogin": "yes",
            "PidFile": "none",
            "AcceptEnv": "GIT_PROTOCOL" if version_2 else "LANG",  # Debian's own setting
            "ForceCommand": shell,
        }
        (folder / "sshd_config").write_text("".join(f"{name} {value}\n" for name, value in settings.items()))

    def known_hosts(self, key: str = "host") -> str:
        return f"[localhost]:{self.port} {(self.folder / f'{key}.pub').read_text()}"

    def remote(self, *, key: str = "user", host_key: str = "host") -> Remote:
        return Remote(
            url=f"ssh://{getpass.getuser()}@localhost:{self.port}{self.root}/shop.git",
            credentials=Credentials(private_key=Secret((self.folder / key).read_bytes())),
            known_hosts=self.known_hosts(host_key),
        )


@contextlib.contextmanager
def ssh_server(root: Path, folder: Path, *, version_2: bool = True) -> Iterator[SshServer]:
    server = SshServer(root, folder, version_2=version_2)
    if os.getuid() == 0:
        Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)  # Debian makes it when the service starts
    program = shutil.which("sshd", path=f"{os.environ['PATH']}:/usr/sbin:/sbin")
    assert program, "install the packages of packaging/debian.txt"
    process = subprocess.Popen([program, "-D", "-e", "-f", str(folder / "sshd_config")], stderr=subprocess.PIPE, text=True)
    assert process.stderr is not None
    try:
        lines = []
        for line in process.stderr:
            lines.append(line)
            if "Server listening" in line:
                break
        assert process.poll() is None, lines
        rest = threading.Thread(target=process.stderr.read, daemon=True)
        rest.start()
        yield server
    finally:
        process.terminate()
        process.wait()
        rest.join()
        process.stderr.close()
