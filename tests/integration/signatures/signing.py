"""A registry, a certificate authority, a log and a time stamp authority on loopback, and the real cosign that signs with them.

Every command names these servers, and has this server as its proxy: a request for any other host is refused and noted.
"""

import base64
import hashlib
import json
import os
import shutil
import subprocess
import tarfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socket import MSG_PEEK
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from tests.integration.signatures.authorities import Authorities
from veil.host.runtime.images.oci import INDEX_TYPES, MANIFEST_TYPES, architecture, sha256

INSTALLED = Path(__file__).resolve().parents[3] / ".setup" / "cosign" / "bin"
ISSUER = "https://login.example.org"
SINCE = "start-time=2020-01-01T00:00:00Z"

Answer = tuple[int, dict[str, str], bytes]


def cosign_program() -> str:
    """Returns the path of cosign; skips the test without one."""
    return shutil.which("cosign", path=INSTALLED) or pytest.skip("no cosign: `make .setup/cosign/bin/cosign`")


class SigningSite:
    """Holds what the servers know. All repositories share one content."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.address = folder, ""
        self.authorities = Authorities(folder)
        self.blobs: dict[str, bytes] = {}
        self.manifests: dict[str, tuple[str, bytes]] = {}
        self.has_referrers = True
        """False for a registry without the referrers API, where cosign keeps a list under a tag."""
        self.is_away = False
        self.wants_basic = ""
        self.asked: list[str] = []
        self.elsewhere: list[str] = []
        """What was asked of this server as a proxy."""
        self._uploads: dict[str, bytes] = {}

    def image(self, tag: str) -> str:
        return f"{self.address}/a/b{'@' if ':' in tag else ':'}{tag}"

    def push(self, archive: Path, tag: str) -> str:
        """Stores a build of the archive's image that no other tag has, and returns its manifest's digest."""
        with tarfile.open(archive) as tar:
            files = {one.name: tar.extractfile(one).read() for one in tar if one.isfile()}  # type: ignore[union-attr]
        self.blobs |= {sha256(data): data for data in files.values()}
        manifest = json.loads(self.blobs[json.loads(files["index.json"])["manifests"][0]["digest"]])
        config = json.loads(self.blobs[manifest["config"]["digest"]])
        config["config"]["Labels"] = {"build": f"{tag} {len(self.manifests)}"}
        packed = json.dumps(config).encode()
        self.blobs[sha256(packed)] = packed
        manifest["config"] |= {"digest": sha256(packed), "size": len(packed)}
        return self.store(tag, MANIFEST_TYPES[0], manifest)

    def push_index(self, tag: str, manifest: str) -> str:
        platform = {"os": "linux", "architecture": architecture()}
        entry = {"mediaType": MANIFEST_TYPES[0], "digest": manifest, "size": len(self.manifests[manifest][1])}
        return self.store(tag, INDEX_TYPES[0], {"schemaVersion": 2, "manifests": [entry | {"platform": platform}]})

    def store(self, tag: str, media_type: str, document: dict[str, Any]) -> str:
        data = json.dumps(document | {"mediaType": media_type}).encode()
        self.manifests[tag] = self.manifests[sha256(data)] = media_type, data
        return sha256(data)

    def key(self, name: str) -> Path:
        """Returns the public key of this name; the pair is made at the first call."""
        if not (path := self.folder / f"{name}.pub").exists():
            self.cosign("generate-key-pair", f"--output-key-prefix={name}")
        return path

    def sign(self, digest: str, key: str, *, bundle: bool, verb: tuple[str, ...] = ("sign",)) -> None:
        """Signs with a key: as cosign 3 does with ``bundle``, else as cosign 2."""
        self.key(key)
        how = self._configured() if bundle else (*self._as_cosign_2(), "--tlog-upload=false")
        self.cosign(*verb, "--yes", f"--key={key}.key", *how, self.image(digest))

    def sign_as(self, digest: str, subject: str, *, bundle: bool, logged: bool = False, caller: str = "") -> None:
        """Signs without a key; with ``caller`` as a workflow. The log proves the time if ``logged``, else a time stamp."""
        claims = {"iss": ISSUER, "sub": subject, "email": subject, "email_verified": True, "exp": int(time.time()) + 3600}
        claims["repository"] = caller
        parts = (json.dumps({"alg": "RS256"}).encode(), json.dumps(claims).encode(), b"unchecked")
        token = ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in parts)
        url = f"http://{self.address}"
        if bundle:
            service = f"api-version=1,{SINCE},operator=test"
            time_by = ("rekor", url) if logged else ("tsa", f"{url}/api/v1/timestamp")
            how = self._configured(
                f"--fulcio=url={url},{service}", f"--{time_by[0]}=url={time_by[1]},{service}", f"--{time_by[0]}-config=ANY"
            )
        else:
            stamped = ("--tlog-upload=false", f"--timestamp-server-url={url}/api/v1/timestamp")
            how = (*self._as_cosign_2(), "--insecure-skip-verify", *(() if logged else stamped))
        self.cosign("sign", "--yes", f"--identity-token={token}", *how, self.image(digest))

    def trusted_root(self, *, logged: bool = False) -> Path:
        """Returns a trusted root with the certificate authority, and the log if ``logged``, else the time stamp authority."""
        if not (path := self.folder / f"root-{'log' if logged else 'stamps'}.json").exists():
            url = f"url=http://{self.address}"
            time_by = f"--rekor={url},public-key=log.pub" if logged else f"--tsa={url},certificate-chain=stamps.pem"
            authority = f"--fulcio={url},certificate-chain=authority.pem,{SINCE}"
            self.cosign("trusted-root", "create", authority, f"{time_by},{SINCE}", f"--out={path}")
        return path

    def cosign(self, *arguments: str) -> None:
        proxy = f"http://{self.address}"
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "COSIGN_PASSWORD": ""}
        environment |= {"HTTPS_PROXY": proxy, "HTTP_PROXY": proxy, "TUF_MIRROR": proxy}
        done = subprocess.run(
            [cosign_program(), *arguments], cwd=self.folder, env=environment, capture_output=True, text=True, timeout=120
        )
        assert done.returncode == 0, done.stderr
        assert not self.elsewhere

    def _as_cosign_2(self) -> tuple[str, ...]:
        url = f"http://{self.address}"
        return "--new-bundle-format=false", "--use-signing-config=false", f"--fulcio-url={url}", f"--rekor-url={url}"

    def _configured(self, *services: str) -> tuple[str, ...]:
        self.cosign("signing-config", "create", *services, "--out=signing.json")
        root = self.trusted_root(logged=any(one.startswith("--rekor") for one in services))
        return "--signing-config=signing.json", f"--trusted-root={root}"

    def answer(self, method: str, target: str, headers: Any, body: bytes) -> Answer:
        if not target.startswith("/"):
            self.elsewhere.append(target)
            return 403, {}, b""
        at = urlsplit(target)
        self.asked.append(at.path)
        if at.path.startswith("/api/"):
            return self.authorities.answer(at.path, headers.get("Authorization", ""), body)
        if self.is_away:
            return 503, {}, b""
        if self.wants_basic and headers.get("Authorization") != self.wants_basic:
            return 401, {"WWW-Authenticate": 'Basic realm="test"'}, b""
        kind, _, name = at.path.removeprefix("/v2/a/b/").partition("/")
        if kind == "blobs" and name.startswith("uploads/"):
            return self._upload(method, at.path, parse_qs(at.query).get("digest", [""])[0], body)
        if kind == "manifests" and method == "PUT":
            self.manifests[name] = self.manifests[sha256(body)] = headers["Content-Type"], body
            return 201, {"Docker-Content-Digest": sha256(body)}, b""
        if kind == "manifests" and name in self.manifests:
            media_type, data = self.manifests[name]
            return 200, {"Content-Type": media_type, "Docker-Content-Digest": sha256(data)}, data
        if kind == "blobs" and name in self.blobs:
            return 200, {}, self.blobs[name]
        if kind == "referrers" and self.has_referrers:
            index = {"schemaVersion": 2, "mediaType": INDEX_TYPES[0], "manifests": self.referrers(name)}
            return 200, {"Content-Type": INDEX_TYPES[0]}, json.dumps(index).encode()
        return (200 if at.path == "/v2/" else 404), {}, b""

    def referrers(self, subject: str) -> list[dict[str, Any]]:
        return [
            {"mediaType": media_type, "digest": name, "size": len(data), "artifactType": document.get("artifactType", "")}
            for name, (media_type, data) in list(self.manifests.items())
            if name == sha256(data) and (document := json.loads(data)).get("subject", {}).get("digest") == subject
        ]

    def _upload(self, method: str, path: str, digest: str, body: bytes) -> Answer:
        if method == "POST":
            path += hashlib.sha256(os.urandom(8)).hexdigest()
        self._uploads[path] = self._uploads.get(path, b"") + body
        if digest:
            self.blobs[digest] = self._uploads.pop(path)
        return (201 if digest else 202), {"Location": path}, b""


@contextmanager
def signing_site(folder: Path) -> Iterator[SigningSite]:
    """Serves in threads, so that a test may wait for a program meanwhile."""
    cosign_program()
    site = SigningSite(folder)

    class Handler(BaseHTTPRequestHandler):
        def serve(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            while self.headers.get("Transfer-Encoding") == "chunked" and (size := int(self.rfile.readline(), 16)):
                body += self.rfile.read(size + 2)[:-2]
            if self.headers.get("Transfer-Encoding") == "chunked":
                self.rfile.readline()
            status, headers, content = site.answer(self.command, self.path, self.headers, body)
            self.send_response(status)
            for name, value in {**headers, "Content-Length": str(len(content))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(b"" if self.command == "HEAD" else content)

        def log_message(self, *_: Any, **__: Any) -> None:
            """Tests read ``asked`` instead."""

        def handle(self) -> None:
            if self.connection.recv(1, MSG_PEEK).isalpha():  # clients try TLS first, which has no end of a line to wait for
                super().handle()

    for method in ("GET", "HEAD", "POST", "PUT", "PATCH", "CONNECT"):
        setattr(Handler, f"do_{method}", Handler.serve)
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        site.address = f"127.0.0.1:{server.server_address[1]}"
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield site
        finally:
            server.shutdown()
