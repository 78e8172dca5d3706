"""Probes of real containers: over HTTP and TCP into a container without a network, and by a command in it."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Any

import grpc
import pytest
from aiohttp import web

from veil.host.agent.plan.probes import GrpcAction, HttpAction, TcpAction
from veil.host.agent.probing.probe_calls import ProbeCalls
from veil.host.runtime.machine.netns import tcp_socket

pytestmark = pytest.mark.runtime


class Here:
    """The part of a runtime that HTTP and TCP need: the container's network is this process's."""

    async def open_socket(self, id: str) -> Any:
        return tcp_socket()


@pytest.fixture
async def port() -> AsyncIterator[int]:
    """A server with a path for each answer."""

    async def answer(request: web.Request) -> web.Response:
        name = request.match_info["name"]
        if name == "slow":
            await asyncio.sleep(30)
        if name.startswith("to-"):
            target = {"to-200": "/200", "to-500": "/500", "to-else": "http://192.0.2.1/", "to-self": "/to-self"}[name]
            raise web.HTTPFound(target)
        if name == "headers":
            wanted = request.headers["X-A"] == "b" and request.headers["Host"] == "shop" and request.query["c"] == "d"
            name = "200" if wanted and request.headers["User-Agent"] == "veil-probe/1" else "500"
        return web.Response(status=int(name), text="x" * 100_000)

    app = web.Application()
    app.router.add_get("/{name}", answer)
    runner = web.AppRunner(app, handler_cancellation=True)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    yield runner.addresses[0][1]
    await runner.cleanup()


@pytest.mark.parametrize(
    ("path", "success"),
    [
        ("/200", True),
        ("/204", True),
        ("/304", True),
        ("/404", False),
        ("/500", False),
        ("/to-200", True),
        ("/to-500", False),
        ("/to-else", True),
        ("/slow", False),
        ("200", True),
        ("//localhost:1/200", False),  # a path of the same server, which does not have it
    ],
)
async def test_http(port: int, path: str, success: bool) -> None:
    calls = ProbeCalls(Here())  # type: ignore[arg-type]
    assert await calls.ask("a", HttpAction(port, path), 0.5) is success


async def test_http_sends_what_the_template_says(port: int) -> None:
    action = HttpAction(port, "/headers?c=d", headers=(("X-A", "b"), ("Host", "shop")))
    assert await ProbeCalls(Here()).ask("a", action, 5)  # type: ignore[arg-type]


async def test_nobody_listens_or_speaks_something_else(port: int) -> None:
    calls = ProbeCalls(Here())  # type: ignore[arg-type]
    assert await calls.ask("a", TcpAction(port), 5)
    assert not await calls.ask("a", HttpAction(port, "/200", scheme="HTTPS"), 5)
    with contextlib.closing(tcp_socket()) as bound:
        bound.bind(("127.0.0.1", 0))
        assert not await calls.ask("a", TcpAction(bound.getsockname()[1]), 5)
        assert not await calls.ask("a", HttpAction(bound.getsockname()[1]), 5)


@pytest.mark.parametrize("listens_at", ["127.0.0.2", "127.0.0.1"], ids=["the instance's address", "its loopback"])
async def test_a_program_is_asked_where_it_listens(listens_at: str) -> None:
    async def answer(request: web.Request) -> web.Response:
        return web.Response()

    server = web.Server(answer)
    listening = await asyncio.get_running_loop().create_server(server, listens_at, 0)
    port = listening.sockets[0].getsockname()[1]
    calls = ProbeCalls(Here(), lambda id: "127.0.0.2")  # type: ignore[arg-type]
    assert await calls.ask("a", HttpAction(port), 5)
    assert await calls.ask("a", TcpAction(port), 5)
    listening.close()
    assert not await calls.ask("a", HttpAction(port), 5)


class Health:
    """A real server of grpcio. Its health service knows "shop", which serves, and "stock", which does not."""

    _ANSWERS = {b"": b"\x08\x01", b"\x0a\x04shop": b"\x08\x01", b"\x0a\x05stock": b"\x08\x02"}

    async def check(self, request: bytes, context: grpc.aio.ServicerContext) -> bytes:
        if request not in self._ANSWERS:
            await context.abort(grpc.StatusCode.NOT_FOUND, "x" * 300)
        return self._ANSWERS[request]


@pytest.fixture
async def grpc_port() -> AsyncIterator[int]:
    server = grpc.aio.server()
    check = grpc.unary_unary_rpc_method_handler(Health().check)
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("grpc.health.v1.Health", {"Check": check}),))
    bound = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    yield bound
    await server.stop(None)


@pytest.mark.parametrize(
    ("service", "success"), [("", True), ("shop", True), ("stock", False), ("none", False), ("x" * 200, False)]
)
async def test_a_grpc_server_says_whether_it_serves(grpc_port: int, service: str, success: bool) -> None:
    calls = ProbeCalls(Here())  # type: ignore[arg-type]
    assert await calls.ask("a", GrpcAction(grpc_port, service), 5) is success


async def test_what_is_no_grpc_server_does_not_serve(port: int) -> None:
    calls = ProbeCalls(Here())  # type: ignore[arg-type]
    assert not await calls.ask("a", GrpcAction(port), 5)
