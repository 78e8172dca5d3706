"""``kopf run controllers/gitsource.py`` with nothing but a kubeconfig, as against any Kubernetes API."""

import asyncio
import os
import signal
import sys
import time
from pathlib import Path

import aiohttp
from aiohttp import web

from tests.doubles.api import FakeNode
from tests.integration.gitops.git_servers import Work
from tests.waiting import ENOUGH_S
from veil.api.access.tls import ensure_certificates, server_context
from veil.base.types import Secret, SystemClock
from veil.client.kinds import GITSOURCES
from veil.client.kubeconfig import KubeConfig, write

ROOT = Path(__file__).parents[3]


async def kubernetes(node: FakeNode, directory: Path) -> tuple[web.AppRunner, Path]:
    """An API that lets its user do everything, behind TLS: the controllers' door of a node. With a kubeconfig for it."""
    session = aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(node.controllers_socket), limit=0))

    async def forward(request: web.Request) -> web.StreamResponse:
        assert request.headers["Authorization"] == "Bearer word"
        headers = {key: request.headers[key] for key in ("Accept", "Content-Type") if key in request.headers}
        url = f"http://localhost{request.raw_path}"
        async with session.request(request.method, url, data=await request.read(), headers=headers) as answer:
            response = web.StreamResponse(status=answer.status, headers={"Content-Type": answer.content_type})
            await response.prepare(request)
            async for piece in answer.content.iter_any():
                await response.write(piece)
            return response

    async def close(_: web.Application) -> None:
        await session.close()

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", forward)
    app.on_cleanup.append(close)
    runner = web.AppRunner(app, shutdown_timeout=0.5)
    await runner.setup()
    certificates = ensure_certificates(directory / "tls", ["localhost"], SystemClock())
    site = web.TCPSite(runner, "127.0.0.1", 0, ssl_context=server_context(certificates))
    await site.start()
    port = runner.addresses[0][1]
    config = KubeConfig(server=f"https://localhost:{port}", ca_pem=certificates.ca_pem, token=Secret(b"word"))
    write(directory / "kubeconfig", {"it": config}, "it")
    return runner, directory / "kubeconfig"


async def test_follows_a_repository_until_it_is_deleted(tmp_path: Path) -> None:
    work, node = Work(tmp_path), FakeNode(tmp_path)
    commit = work.push(site__a="a")
    await node.start()
    (tmp_path / "tls").mkdir()
    runner, kubeconfig = await kubernetes(node, tmp_path)
    with (tmp_path / "log").open("wb") as output:
        process = await asyncio.create_subprocess_exec(
            *(
                sys.executable,
                "-m",
                "kopf",
                "run",
                "--standalone",
                "--all-namespaces",
                str(ROOT / "controllers" / "gitsource.py"),
            ),
            env={
                "PATH": os.environ["PATH"],
                "HOME": str(tmp_path),
                "TMPDIR": str(tmp_path),
                "KUBECONFIG": str(kubeconfig),
                "VEIL_GIT_PATHS": str(work.bare.parent),
            },
            cwd=ROOT,
            stdout=output,
            stderr=output,
        )
    spec = {"url": f"file://{work.bare}", "ref": {"branch": "main"}, "path": "site", "interval": "1s", "deletionPolicy": "Delete"}
    source = {"apiVersion": "veil.dev/v1alpha1", "kind": "GitSource", "metadata": {"name": "site"}, "spec": spec}
    try:
        async with node.client() as client:
            await client.create(GITSOURCES, source, "default")
        began_s = time.monotonic()
        while node.store.get("GitSource", "default", "site").get("status", {}).get("lastAppliedCommit") != commit:
            assert time.monotonic() < began_s + 30, (tmp_path / "log").read_text()
            await asyncio.sleep(0.1)
        assert [obj["metadata"]["name"] for obj in node.store.list("Workload")] == ["a"]
        async with node.client() as client:
            await client.delete(GITSOURCES, "site", "default")
        while node.store.list("GitSource"):
            assert time.monotonic() < began_s + 60, (tmp_path / "log").read_text()
            await asyncio.sleep(0.1)
        assert not node.store.list("Workload")
        process.send_signal(signal.SIGTERM)
        async with asyncio.timeout(ENOUGH_S):
            assert await process.wait() == 0, (tmp_path / "log").read_text()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
        await runner.cleanup()
        await node.close()
