"""An RPC endpoint between a client and anvil that changes what it passes on."""

import inspect
import json
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import aiohttp
from aiohttp import web

Answer = dict[str, Any]
Twist = Callable[[str, list[Any], Answer], Answer | Awaitable[Answer | None] | None]
"""Method, parameters, the true answer; gives back the answer to pass on, now or later, or None to close the connection."""


def batch_refusal(calls: list[dict[str, Any]], form: str) -> Answer | list[Answer]:
    """Returns one ``object``, a list with an error for the ``first`` call as geth does, or with one for ``each``."""
    errors = [{"jsonrpc": "2.0", "id": call["id"], "error": {"code": -32600, "message": "batch too large"}} for call in calls]
    return errors[0] | {"id": None} if form == "object" else {"first": errors[:1], "each": errors}[form]


@asynccontextmanager
async def liar(
    upstream: str,
    twist: Twist,
    *,
    batch_max: int = 1000,
    refusing: str = "object",
    whole: Callable[[list[dict[str, Any]]], web.Response | None] = lambda _calls: None,
) -> AsyncIterator[str]:
    """The proxy's URL while the block runs. It refuses more than ``batch_max`` calls in one request, in the form ``refusing``.

    ``whole`` may answer a request itself, with any status and text; nothing of it is passed on then.
    """
    async with aiohttp.ClientSession() as session:

        async def serve(request: web.Request) -> web.Response:
            body = await request.json()
            calls = body if isinstance(body, list) else [body]
            if (response := whole(calls)) is not None:
                return response
            if isinstance(body, list) and (len(body) > batch_max or batch_max == 1):
                return web.json_response(batch_refusal(calls, refusing))
            async with session.post(upstream, json=calls) as answered:
                answers = {answer["id"]: answer for answer in await answered.json()}
            told = []
            for call in calls:
                answer = twist(call["method"], call.get("params", []), answers[call["id"]])
                told.append(await answer if inspect.isawaitable(answer) else answer)
            if None in told:
                assert request.transport is not None
                request.transport.close()
                return web.Response()
            return web.Response(text=json.dumps(told if isinstance(body, list) else told[0]), content_type="application/json")

        application = web.Application(client_max_size=2**24)
        application.router.add_post("/", serve)
        runner = web.AppRunner(application)
        await runner.setup()
        site = web.TCPSite(runner, "127.0.0.1", 0)
        await site.start()
        try:
            yield f"http://127.0.0.1:{runner.addresses[0][1]}"
        finally:
            await runner.cleanup()
