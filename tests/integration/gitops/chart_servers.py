"""Charts, a server on loopback that offers them, and a way to build with it."""

import hashlib
import io
import json
import ssl
import tarfile
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tests.integration.gitops.real_programs import KEY, PATH
from tests.unit.features.gitops.memory_commit import MemoryCommit, config, flux
from veil.base.outbound.hosts import Hosts
from veil.base.types import Obj, Secret
from veil.features.gitops.fetch.downloads import Downloads
from veil.features.gitops.fetch.rendering import BuildScope, RenderedFolder, render
from veil.features.gitops.render.programs import RenderPrograms

LOOPBACK = Hosts(("127.0.0.1",))
TEMPLATE = config("{{ .Release.Name }}", version="{{ .Chart.Version }}", word="{{ .Values.word }}")


def built(files: dict[str, str], hosts: Hosts = LOOPBACK, followed: Any = None, key: str = KEY) -> RenderedFolder:
    """Returns what the folder `live` describes."""
    with tempfile.TemporaryDirectory() as folder, Downloads(hosts, Path(folder), followed) as servers:
        scope = BuildScope("live", name="shop", age_key=Secret(key.encode()))
        return render(MemoryCommit(files), scope, servers, RenderPrograms(PATH))


def specs(files: dict[str, str], hosts: Hosts = LOOPBACK, followed: Any = None, key: str = KEY) -> dict[str, Obj]:
    """Returns the specs that the folder `live` describes, by name."""
    return {given.obj["metadata"]["name"]: given.obj["spec"] for given in built(files, hosts, followed, key).objects}


def chart(folder: str, template: str = TEMPLATE, **fields: Any) -> dict[str, str]:
    head = {"apiVersion": "v2", "name": folder or "chart", "version": "1.0.0"} | fields
    return {str(Path(folder, "Chart.yaml")): json.dumps(head), str(Path(folder, "templates/all.yaml")): template}


def secret(name: str, **texts: str) -> str:
    return f"apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}}}\nstringData: {json.dumps(texts)}\n"


def packed(files: dict[str, str]) -> bytes:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(text)
            tar.addfile(member, io.BytesIO(text.encode()))
    return archive.getvalue()


class ChartRequest(BaseHTTPRequestHandler):
    server: ChartServer

    def do_GET(self) -> None:
        if self.server.hangs:
            self.server.asked.append((self.command, self.path, 0))
            with suppress(OSError):
                self.connection.recv(1)
            return
        status, headers, content = self.answer()
        self.server.asked.append((self.command, self.path, status))
        self.send_response_only(status)
        for name, value in (headers | {"Content-Length": str(len(content))}).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(content)

    do_HEAD = do_GET

    def answer(self) -> tuple[int, dict[str, str], bytes]:
        if self.server.fails_with:
            return self.server.fails_with, {"Retry-After": "3600"}, b"<html>later</html>"
        if self.headers.get("Authorization") != self.server.authorization:
            return 401, {"WWW-Authenticate": 'Basic realm="charts"'}, b""
        content = self.server.files.get(self.path) or self.server.files.get(self.path.partition("?")[0], b"")
        if isinstance(content, str):
            return 302, {"Location": content}, b""
        digest = hashlib.sha256(content).hexdigest()
        if self.headers.get("If-None-Match") == f'"{digest}"':
            return 304, {}, b""
        headers = {"ETag": f'"{digest}"', "Docker-Content-Digest": f"sha256:{digest}"}
        if "/manifests/" in self.path:
            headers["Content-Type"] = "application/vnd.oci.image.manifest.v1+json"
        return 200 if content else 404, headers, content


class ChartServer(ThreadingHTTPServer):
    """Serves charts as a chart repository and as a registry, at first `db`. A text among ``files`` is a redirect."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), ChartRequest)
        self.address = f"127.0.0.1:{self.server_port}"
        self.asked: list[tuple[str, str, int]] = []
        """Holds the method, path and status of each request."""
        self.authorization: str | None = None
        """It refuses any other, also where it wants none."""
        self.fails_with = 0
        self.hangs = False
        self.files: dict[str, bytes | str] = {}
        self.entries: dict[str, list[Obj]] = {}
        schema = json.dumps({"$ref": f"http://{self.address}/schema.json"})
        for version in ("1.9.0", "1.10.0", "1.11.0-rc.1", "2.0.0"):
            self.publish("db", version, {"db/values.yaml": "word: none", "db/values.schema.json": schema})

    def publish(self, name: str, version: str, files: dict[str, str] | None = None) -> None:
        """Offers a version of a chart, with these further files."""
        archive = packed(chart(name, version=version) | (files or {}))
        digest = hashlib.sha256(archive).hexdigest()
        fields = {"apiVersion": "v2", "name": name, "version": version}
        manifest = {
            "schemaVersion": 2,
            "config": self._blob(name, "config.v1+json", json.dumps(fields).encode()),
            "layers": [self._blob(name, "chart.content.v1.tar+gzip", archive)],
        }
        content = json.dumps(manifest).encode()
        for reference in (version.replace("+", "_"), f"sha256:{hashlib.sha256(content).hexdigest()}"):
            self.files[f"/v2/{name}/manifests/{reference}"] = content
        self.files[f"/{name}-{version}.tgz"] = f"/v2/{name}/blobs/sha256:{digest}"
        others = [entry for entry in self.entries.get(name, []) if entry["version"] != version]
        self.entries[name] = [*others, fields | {"digest": digest, "urls": [f"{name}-{version}.tgz"]}]
        tags = [entry["version"].replace("+", "_") for entry in self.entries[name]]
        self.files[f"/v2/{name}/tags/list"] = json.dumps({"tags": tags}).encode()
        self.files["/index.yaml"] = self.index()

    def index(self) -> bytes:
        return json.dumps({"apiVersion": "v1", "entries": self.entries}).encode()

    def _blob(self, name: str, kind: str, content: bytes) -> Obj:
        digest = f"sha256:{hashlib.sha256(content).hexdigest()}"
        self.files[f"/v2/{name}/blobs/{digest}"] = content
        return {"mediaType": f"application/vnd.cncf.helm.{kind}", "digest": digest, "size": len(content)}


@contextmanager
def serving(certificates: Path | None = None) -> Iterator[ChartServer]:
    with ChartServer() as server:
        if certificates:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificates / "server.pem", certificates / "server.key")
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield server
        finally:
            server.shutdown()


def release(url: str, **spec: Any) -> dict[str, str]:
    wanted = {"chart": "db", "version": "1.x", "sourceRef": {"kind": "HelmRepository", "name": "charts"}}
    return {
        "live/a.yaml": flux("HelmRelease", "db", chart={"spec": wanted}, **spec),
        "sources/b.yaml": flux("HelmRepository", "charts", url=url),
    }
