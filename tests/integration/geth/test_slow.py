"""A geth that misses the deadline of each kind of request once is slow, not broken: a write happens once, and is read."""

import asyncio
import re
from pathlib import Path
from typing import Any

import pytest

from tests.integration.chain.conformance.setting import NAMESPACE, SPACE, replay
from tests.integration.chain.deployed import Deployed, deployed_on
from tests.integration.geth.chain import Geth, needs_geth, running
from tests.integration.held import HELD_DEADLINE_S, held
from tests.waiting import until
from veil.base.types import Generation
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.errors import ChainUnavailable

pytestmark = [pytest.mark.chain, needs_geth]


async def test_geth_is_held_at_each_step(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    exchange, steps, holding = Rpc._exchange, set[str](), asyncio.Lock()

    async def slow_exchange(rpc: Rpc, request: bytes) -> Any:
        methods = set(re.findall(r'"method":"(\w+)"', request.decode()))
        if methods <= steps:
            return await exchange(rpc, request)
        steps.update(methods)
        async with holding:
            with held(geth.pid):
                return await asyncio.wait_for(exchange(rpc, request), HELD_DEADLINE_S)

    async with running(Geth(tmp_path)) as geth, deployed_on(geth, Deployed) as deployed:
        monkeypatch.setattr(Rpc, "_exchange", slow_exchange)
        chain = await until(deployed.client, despite=(ChainUnavailable,))
        before = await until(chain.head, despite=(ChainUnavailable,))
        steps.clear()
        assert (
            await until(lambda: chain.apply_object(NAMESPACE, SPACE, Generation(0), b"space"), despite=(ChainUnavailable,)) == 1
        )
        assert {"eth_estimateGas", "eth_sendRawTransaction", "eth_getTransactionReceipt"} <= steps
        steps.clear()
        view = await until(lambda: replay(chain), despite=(ChainUnavailable,))
        assert ([event.rv for event in view.since(before.rv)], "eth_getLogs" in steps) == ([before.rv + 1], True)
