"""What an endpoint says when it gives no answer: which words people see, and for how long it is left alone."""

import asyncio
import json
import os
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, nullcontext
from typing import Any

import pytest
from aiohttp import web

from tests.integration.chain.clients import PROFILES, Profile, answering
from tests.integration.chain.liar import batch_refusal
from veil.cluster.chain.endpoints import refusals
from veil.cluster.chain.endpoints import rpc as module
from veil.cluster.chain.endpoints.rpc import AskedTooOften, Rpc, RpcRefused
from veil.errors import ChainUnavailable

pytestmark = pytest.mark.chain


@asynccontextmanager
async def server(answer: Callable[[Any], tuple[int, str, dict[str, str]]]) -> AsyncIterator[tuple[str, list[Any]]]:
    """Its URL, and what it was asked."""
    asked: list[Any] = []

    async def serve(request: web.BaseRequest) -> web.Response:
        asked.append(await request.json())
        status, text, headers = answer(asked[-1])
        return web.Response(status=status, text=text, headers=headers)

    runner = web.ServerRunner(web.Server(serve))
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    try:
        yield f"http://127.0.0.1:{runner.addresses[0][1]}", asked
    finally:
        await runner.cleanup()


@pytest.mark.parametrize(
    ("status", "text", "said", "hint"),
    [
        (401, '{"message": "Invalid authentication credentials"}', "HTTP 401: .*Invalid authentication", "check the key"),
        (403, "project ID does not have access to this network", "HTTP 403: project ID does not", "check the key"),
        (404, "", "HTTP 404: nothing", "check the path"),
        (502, "<html><head><title>502 Bad Gateway</title></head></html>", "HTTP 502: 502 Bad Gateway", "is down"),
        (200, "hello", "HTTP 200: hello", "is this an RPC endpoint"),
        (200, '{"error": "Forbidden"}', "HTTP 200: .*Forbidden", "is this an RPC endpoint"),
        (200, "x" * 100_000, f"HTTP 200: {'x' * 60}", "is this an RPC endpoint"),
    ],
)
async def test_what_is_no_json_rpc_is_shown(status: int, text: str, said: str, hint: str) -> None:
    async with server(lambda _asked: (status, text, {})) as (url, _):
        rpc = Rpc(f"{url}/secret")
        for ask in (rpc.call(str, "eth_chainId"), rpc.batch([("eth_chainId", []), ("eth_chainId", [])])):
            with pytest.raises(ChainUnavailable, match=said) as failure:
                await ask
            assert hint in failure.value.hint
            assert "secret" not in failure.value.message
            assert len(failure.value.message) < 250
        await rpc.close()


@pytest.mark.parametrize("name", [None, 0, "0", 0.0, "anything"])
async def test_any_id_will_do_for_a_single_call(name: Any) -> None:
    async with server(lambda _asked: (200, json.dumps({"jsonrpc": "2.0", "id": name, "result": "0x1"}), {})) as (url, _):
        rpc = Rpc(url)
        assert await rpc.call(str, "eth_chainId") == "0x1"
        await rpc.close()


async def test_an_error_with_a_status_of_http_is_a_refusal() -> None:
    text = json.dumps({"jsonrpc": "2.0", "id": None, "error": {"code": -32601, "message": "no such method"}})
    async with server(lambda _asked: (400, text, {})) as (url, _):
        rpc = Rpc(url)
        with pytest.raises(RpcRefused, match="no such method"):
            await rpc.call(str, "eth_noSuchMethod")
        await rpc.close()


@pytest.mark.parametrize("profile", PROFILES, ids=lambda profile: profile.name)
async def test_a_busy_endpoint_is_left_alone(profile: Profile, dev_chain: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """However it says so, and whoever asks; then it is asked again."""
    monkeypatch.setattr(module, "REST_FIRST_S", 1.0)
    async with answering(profile, dev_chain.rpc_url) as endpoint:
        rpc = Rpc(endpoint.url)
        assert await rpc.call(str, "eth_chainId")
        endpoint.busy, began_s = True, time.monotonic()
        with pytest.raises(AskedTooOften, match="wants fewer calls"):
            await rpc.batch([("eth_chainId", []), ("eth_blockNumber", [])])
        endpoint.busy = False
        waiting = [asyncio.create_task(rpc.call(str, "eth_chainId")) for _ in range(5)]
        await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
        assert time.monotonic() - began_s >= module.REST_FIRST_S
        await asyncio.gather(*waiting)
        await rpc.close()


@pytest.mark.parametrize(
    ("code", "message", "often"),
    [
        (429, "Your app has exceeded its compute units per second capacity.", True),
        (-32005, "Too many requests", True),
        (-32005, "daily request count exceeded, request rate limited", True),
        (-32007, "15/second request limit reached", True),
        (-32005, "Requested range exceeds maximum RPC range limit", False),
        (-32005, "query returned more than 10000 results", False),
        (3, "execution reverted: rate limit", False),
    ],
)
async def test_a_part_of_a_batch_may_be_too_much(code: int, message: str, often: bool) -> None:
    def answer(asked: list[Any]) -> tuple[int, str, dict[str, str]]:
        refused = {"jsonrpc": "2.0", "id": 1, "error": {"code": code, "message": message}}
        return 200, json.dumps([{"jsonrpc": "2.0", "id": 0, "result": "0x1"}, refused]), {}

    async with server(answer) as (url, _):
        rpc = Rpc(url)
        asking = rpc.batch([("eth_chainId", []), ("eth_call", [])])
        if often:
            with pytest.raises(AskedTooOften):
                await asking
        else:
            with pytest.raises(RpcRefused):
                (await asking)[1].value(str)
        await rpc.close()


async def test_a_long_rest_is_no_long_wait() -> None:
    async with server(lambda _asked: (429, "", {"Retry-After": "60"})) as (url, asked):
        rpc = Rpc(url)
        for _ in range(3):
            with pytest.raises(AskedTooOften):
                await rpc.call(str, "eth_chainId")
        assert len(asked) == 1
        await rpc.close()


async def test_a_proxy_of_the_environment_is_used_but_not_for_this_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    """The name of the other host is never looked up: the proxy is asked for it, and it is the test's own."""
    for name in ("NO_PROXY", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    async with server(lambda _asked: (200, '{"jsonrpc": "2.0", "id": 0, "result": "0x2a"}', {})) as (url, asked):
        monkeypatch.setenv("HTTP_PROXY", url)
        monkeypatch.setenv("http_proxy", url)
        assert os.environ["HTTP_PROXY"] == url
        there, here = Rpc("http://chain.invalid"), Rpc("http://127.0.0.1:9")
        assert await there.call(str, "eth_chainId") == "0x2a"
        with pytest.raises(ChainUnavailable):
            await here.call(str, "eth_chainId")
        assert len(asked) == 1
        await there.close()
        await here.close()


@pytest.mark.parametrize("profile", PROFILES, ids=lambda profile: profile.name)
async def test_a_state_that_is_gone_is_told_from_a_refusal(profile: Profile) -> None:
    assert refusals.is_behind(profile.no_state.message)
    assert not refusals.is_asked_too_often(profile.no_state.code, profile.no_state.message)
    assert not refusals.is_asked_too_often(profile.too_wide.code, profile.too_wide.message)
    assert refusals.is_asked_too_often(profile.throttled.refusal.code, profile.throttled.refusal.message)


@pytest.mark.parametrize("most", [0, 3])
@pytest.mark.parametrize("form", ["object", "first", "each", "cut off"])
async def test_a_refused_batch_is_shortened_for_good_and_each_call_runs_once(form: str, most: int) -> None:
    ran = []

    def run(call: Any) -> Any:
        ran.append(call["params"][0])
        return {"id": call["id"], "result": ran[-1]}

    def answer(asked: Any) -> Any:
        if isinstance(asked, dict):
            return run(asked)
        return list(map(run, asked[:most])) if len(asked) <= most or form == "cut off" else batch_refusal(asked, form)

    async with server(lambda asked: (200, json.dumps(answer(asked)), {})) as (url, requests):
        rpc, calls = Rpc(url), [("echo", [number]) for number in range(7)]
        assert [one.value(int) for one in await rpc.batch(calls)] == sorted(ran) == list(range(7))
        requests.clear()
        await rpc.batch(calls)
        assert len(requests) == (3 if most else 7)
        await rpc.close()


@pytest.mark.parametrize("message", ["header not found", "execution reverted: empty batch"])
async def test_calls_that_all_fail_for_themselves_shorten_no_batch(message: str) -> None:
    text = json.dumps([{"id": number, "error": {"code": 3, "message": message}} for number in range(4)])
    async with server(lambda _asked: (200, text, {})) as (url, requests):
        rpc = Rpc(url)
        with pytest.raises(RpcRefused, match=message):
            (await rpc.batch([("eth_call", [])] * 4))[3].value(str)
        assert len(requests) == 1
        await rpc.close()


@pytest.mark.parametrize("is_batch", [False, True])
@pytest.mark.parametrize(
    ("block", "message", "refused", "tries"),
    [
        ("latest", "BlockOutOfRangeError", 0, 1),
        ("latest", "BlockOutOfRangeError", 2, 3),
        ("latest", "BlockOutOfRangeError", 99, module.LATEST_TRIES_MAX),
        ("latest", "execution reverted", 1, 1),
        ("0x1", "BlockOutOfRangeError", 1, 1),
    ],
)
async def test_only_the_latest_state_is_retried(block: str, message: str, refused: int, tries: int, is_batch: bool) -> None:
    def run(call: Any) -> Any:
        if call["method"] == "eth_call" and len(requests) <= refused:
            return {"id": call["id"], "error": {"code": -32602, "message": message}}
        return {"id": call["id"], "result": len(requests)}

    async with server(lambda asked: (200, json.dumps(list(map(run, asked)) if is_batch else run(asked)), {})) as (url, requests):
        rpc = Rpc(url)
        with pytest.raises(RpcRefused, match=message) if refused >= tries else nullcontext():
            if is_batch:
                answers = await rpc.batch([("eth_call", [{}, block]), ("eth_blockNumber", [])])
                assert [one.value(int) for one in answers] == [tries, tries], "both answers are of the same request"
            else:
                assert await rpc.call(int, "eth_call", {}, block) == tries
        assert len(requests) == tries
        await rpc.close()
