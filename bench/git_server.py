"""A Git server on 127.0.0.1, and what it serves: ``git http-backend`` behind TLS with an authority of its own and basic auth."""

import base64
import contextlib
import os
import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import unquote

USER, PASSWORD = "bot", "s3cr%t/tok"
ENVIRONMENT = {
    "PATH": os.environ["PATH"],
    "HOME": "/nonexistent",
    "GIT_CONFIG_NOSYSTEM": "1",
    "GIT_AUTHOR_NAME": "ann",
    "GIT_AUTHOR_EMAIL": "ann@example.org",
    "GIT_COMMITTER_NAME": "ann",
    "GIT_COMMITTER_EMAIL": "ann@example.org",
}


class Repository:
    """A clone in which a person works, and the bare repository that servers show."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.bare = folder / "work", folder / "served" / "shop.git"
        self.git("init", "-q", "--bare", "-b", "main", str(self.bare), at=folder)
        self.git("init", "-q", "-b", "main", str(self.folder), at=folder)
        self.git("remote", "add", "origin", str(self.bare))
        self.served("config", "uploadpack.allowFilter", "true")
        self.served("config", "receive.denyDeleteCurrent", "ignore")

    def git(self, *arguments: str, at: Path | None = None, **environment: str) -> str:
        done = subprocess.run(
            ["git", *arguments], cwd=at or self.folder, env=ENVIRONMENT | environment, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def served(self, *arguments: str) -> str:
        return self.git(*arguments, at=self.bare)

    def text(self, file: str, text: str) -> None:
        path = self.folder / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def commit(self, *options: str) -> str:
        """Of everything in the folder; its ID."""
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", "change", *options)
        return self.git("rev-parse", "HEAD")

    def push(self, *what: str) -> str:
        """Commits, too; the commit."""
        commit = self.commit()
        self.git("push", "-q", "origin", *(what or ("main",)))
        return commit


def certificates(folder: Path) -> None:
    """An authority (ca.pem), and a certificate of its for localhost and, behind a proxy, git.example."""

    def openssl(*arguments: str) -> None:
        subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)

    curve = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")
    openssl("req", "-x509", *curve, "-days", "2", "-subj", "/CN=tests", "-keyout", "ca.key", "-out", "ca.pem")
    openssl("req", *curve, "-subj", "/CN=localhost", "-keyout", "server.key", "-out", "server.csr")
    (folder / "names").write_text("subjectAltName=DNS:localhost,DNS:git.example")
    signed = ("-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", "2", "-extfile", "names")
    openssl("x509", "-req", "-in", "server.csr", *signed, "-out", "server.pem")


class GitRequest(BaseHTTPRequestHandler):
    """Hands what comes with the right login to ``git http-backend``."""

    protocol_version = "HTTP/1.1"
    server: GitServer

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        body = self.body()
        if self.is_known():
            status, headers, data = self.backend(body)
            self.answer(status, data, **headers)

    def do_POST(self) -> None:
        self.do_GET()

    def body(self) -> bytes:
        """Of the request, which is noted as seen."""
        self.server.seen.append((self.command, self.path))
        return self.rfile.read(int(self.headers.get("Content-Length") or 0))

    def is_known(self) -> bool:
        """Whoever is not has got an answer."""
        login = "Basic " + base64.b64encode(f"{USER}:{self.server.password}".encode()).decode()
        if self.headers.get("Authorization") == login:
            return True
        self.answer(401, WWW_Authenticate='Basic realm="git"')
        return False

    def answer(self, status: int, body: bytes = b"", **headers: str) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name.replace("_", "-"), value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def backend(self, body: bytes) -> tuple[int, dict[str, str], bytes]:
        path, _, query = self.path.partition("?")
        environment = ENVIRONMENT | {
            "GIT_PROJECT_ROOT": str(self.server.root),
            "GIT_HTTP_EXPORT_ALL": "1",
            "PATH_INFO": unquote(path),
            "QUERY_STRING": query,
            "REQUEST_METHOD": self.command,
            "CONTENT_TYPE": self.headers.get("Content-Type", ""),
            "CONTENT_LENGTH": str(len(body)),
            "GIT_PROTOCOL": self.headers.get("Git-Protocol", "") if self.server.version_2 else "",
            "REMOTE_USER": USER,
        }
        done = subprocess.run(
            ["git", "http-backend"], input=body, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=environment
        )
        head, _, data = done.stdout.partition(b"\r\n\r\n")
        headers = dict(line.split(": ", 1) for line in head.decode().split("\r\n") if line)
        status = int(headers.pop("Status", "200").split()[0])
        return status, {name.replace("-", "_"): value for name, value in headers.items()}, data


class GitServer(ThreadingHTTPServer):
    """Of all repositories below ``root``. ``keys`` is a folder with :func:`certificates`."""

    daemon_threads = True

    def __init__(self, root: Path, keys: Path, answers: type[GitRequest] = GitRequest) -> None:
        super().__init__(("127.0.0.1", 0), answers)
        self.root, self.ca = root, (keys / "ca.pem").read_text()
        self.password = PASSWORD
        self.version_2 = True
        self.seen: list[tuple[str, str]] = []
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(keys / "server.pem", keys / "server.key")

    def url(self, repository: str = "shop.git") -> str:
        return f"https://localhost:{self.server_port}/{repository}"

    def get_request(self) -> tuple[socket.socket, object]:
        connection, address = super().get_request()
        return self._context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False), address

    def handle_error(self, request: object, client_address: object) -> None:
        """A client that was ended in the middle is no fault here."""

    @contextlib.contextmanager
    def serving(self) -> Iterator[None]:
        """Closed afterwards."""
        thread = threading.Thread(target=self.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True)
        thread.start()
        try:
            yield
        finally:
            self.shutdown()
            thread.join()
            self.server_close()
