"""A first sync from an endpoint that has no old states: nothing is proven before its end, and a restart goes on with it."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.integration.chain.clients import PROFILES, Endpoint, Refusal, answering
from tests.integration.chain.liar import Answer, liar
from tests.waiting import ENOUGH_S, until
from veil.base.types import Generation
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.ports import EMPTY_HEAD, BlockEvents
from veil.model.wire.objects import object_id

pytestmark = pytest.mark.chain
RANGE = 20
FULL_NODE = replace(next(profile for profile in PROFILES if profile.name == "geth"), range_max=RANGE, states=1)


async def registry_with_history(deployed: Any) -> int:
    chain = await deployed.client()
    await chain.apply_object(1, object_id("default", ""), Generation(0), b"space")
    for index in range(8):
        await deployed.mine(50)
        await chain.apply_object(2, object_id("default", f"w{index}"), Generation(0), b"x")
    return int((await chain.head()).rv)


async def read(chain: RegistryChain, rv: int) -> list[int]:
    """The numbers of the events up to ``rv``, each once."""
    found: list[int] = []
    async with asyncio.timeout(ENOUGH_S):
        async for item in chain.follow(from_block=0, from_head=EMPTY_HEAD):
            found += [event.rv for event in item.events] if isinstance(item, BlockEvents) else []
            if found and found[-1] >= rv:
                break
    return found


async def interrupted(endpoint: Endpoint, deployed: Any, kept: Path, after: int) -> None:
    """A reader that ends after so many calls for logs, in the middle of its first sync."""
    chain = await deployed.client(rpc_url=endpoint.url, unproven=kept)
    reading = asyncio.create_task(read(chain, 10**6))
    await until(lambda: endpoint.calls["eth_getLogs"] >= after, every_s=0.001)
    reading.cancel()
    await asyncio.gather(reading, return_exceptions=True)
    await chain.close()


@pytest.mark.parametrize("damage", ["", "cut off", "changed", "of another registry"])
async def test_a_restart_goes_on(deployed: Any, tmp_path: Path, damage: str) -> None:
    rv, kept = await registry_with_history(deployed), tmp_path / "unproven"
    async with answering(FULL_NODE, deployed.chain.rpc_url) as endpoint:
        await interrupted(endpoint, deployed, kept, after=16)
        assert kept.stat().st_size > 0
        if damage == "cut off":
            kept.write_bytes(kept.read_bytes()[:-30])
        elif damage == "changed":
            begin, first, *_ = kept.read_bytes().splitlines()
            kept.write_bytes(b"\n".join([begin, first, b'{"last": %d, "logs": []}' % (deployed.block + 390), b""]))
        elif damage:
            kept.write_bytes(kept.read_bytes().replace(deployed.registry.encode(), b"0x" + b"1" * 40))
        endpoint.searched.clear()
        chain = await deployed.client(rpc_url=endpoint.url, unproven=kept)
        assert await read(chain, rv) == list(range(1, rv + 1))
        assert (min(endpoint.searched) > deployed.block + 100) == (damage in ("", "cut off"))
        assert not kept.exists(), "it is all proven now"


async def test_a_server_that_lags_is_not_taken_for_one_that_limits_ranges(deployed: Any) -> None:
    lags = [Refusal(-32602, "block range extends beyond current head block")]

    def twist(method: str, _params: list[Any], answer: Answer) -> Answer:
        return lags.pop().to(answer) if method == "eth_getLogs" and lags else answer

    await deployed.mine(5)
    async with liar(deployed.chain.rpc_url, twist) as url:
        chain = await deployed.client(rpc_url=url)
        rv = (await chain.head()).rv
        assert await read(chain, rv) == list(range(1, rv + 1))
        assert not lags
        assert chain.endpoints.current().log_blocks_refused is None
