"""Daemons of other ages: which version of the API they are spoken to in. Their answers are played, on a socket of the test."""

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from aiohttp import web

from veil.host.runtime.docker import DockerRuntime


@pytest.fixture
async def daemon(tmp_path: Path) -> AsyncIterator[list[str]]:
    """Refuses whatever is older than the first entry; the others are the versions that it was spoken to in."""
    spoken = [""]

    async def answer(request: web.Request) -> web.Response:
        if version := re.match(r"/v1\.(\d+)/", request.path):
            spoken.append(f"1.{version[1]}")
            if int(version[1]) < int(spoken[0].partition(".")[2] or 0):
                return web.json_response({"message": "client version is too old"}, status=400)
        if request.path.endswith("/containers/json"):
            return web.json_response([])
        return web.json_response(
            {"Version": "29.1.2", "ApiVersion": "1.52", **({"MinAPIVersion": spoken[0]} if spoken[0] else {})}
        )

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", answer)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.UnixSite(runner, str(tmp_path / "docker.sock")).start()
    yield spoken
    await runner.cleanup()


@pytest.mark.parametrize(("least", "used"), [("", "1.41"), ("1.24", "1.41"), ("1.44", "1.44")])
async def test_a_daemon_is_spoken_to_as_it_wants(daemon: list[str], tmp_path: Path, least: str, used: str) -> None:
    daemon[0] = least
    runtime = DockerRuntime(tmp_path / "docker.sock", tmp_path / "own")
    await runtime.start_driver()
    assert await runtime.version() == "docker 29.1.2"
    await runtime.close()
    assert set(daemon[1:]) == {used}
