"""How often a chain is asked by a reader for whom nothing happens."""

import asyncio
import itertools
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from tests.integration.chain.clients import PROFILES, Endpoint, Profile, answering
from tests.integration.chain.reader_time import ReaderTime
from tests.waiting import until
from veil.base.types import Digest, Generation, PeerId
from veil.cluster.chain import contract
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.endpoints import finality
from veil.cluster.chain.events import new_heads
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.events.pace import PollPace
from veil.cluster.chain.images import image_list_digest
from veil.cluster.chain.ports import EMPTY_HEAD, BlockEvents, Finality, Finalized, ObjectApplied
from veil.cluster.chain.transactions import sender
from veil.errors import NotFound
from veil.model.wire.objects import object_id

pytestmark = pytest.mark.chain
BLOCK_S = 12


@asynccontextmanager
async def reading(chain: RegistryChain) -> AsyncIterator[list[Any]]:
    """What a follower was given."""
    items: list[Any] = []

    async def read() -> None:
        async for item in chain.follow(from_block=0, from_head=EMPTY_HEAD):
            items.append(item)

    task = asyncio.create_task(read())
    try:
        yield items
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


class Looks:
    """Counts those of a reader at its chain."""

    def __init__(self, chain: RegistryChain) -> None:
        self.count = 0
        self._pause = chain._pace.pause
        chain._pace.pause = self._pause_after_one  # type: ignore[method-assign]

    async def _pause_after_one(self) -> None:
        self.count += 1
        await self._pause()


@asynccontextmanager
async def reading_in_time(deployed: Any, url: str, gaps_s: Iterator[int]) -> AsyncIterator[tuple[ReaderTime, list[float]]]:
    """The time of a reader that asks at ``url`` and has caught up, and how long after it came each block is given out."""
    time, late = ReaderTime(deployed, gaps_s), list[float]()
    await time.begin()
    chain = RegistryChain(url, deployed.registry, deployed.signers[0], deploy_block=deployed.block, clock=time)
    await chain.start()
    time.drive(chain)

    async def read() -> None:
        async for item in chain.follow(from_block=0, from_head=EMPTY_HEAD):
            if isinstance(item, BlockEvents):
                late.append(time.monotonic_s() - time.blocks[-1])

    task = asyncio.create_task(read())
    try:
        await time.pass_by(3)
        late.clear()
        yield time, late
        if task.done():
            task.result()
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
        await chain.close()


async def test_an_idle_reader_looks_once_for_each_block(deployed: Any) -> None:
    """That is a fifth of a call a second, and each block is seen soon after it came."""
    async with (
        answering(PROFILES[0], deployed.chain.rpc_url) as endpoint,
        reading_in_time(deployed, endpoint.url, itertools.repeat(BLOCK_S)) as (time, late),
    ):
        calls = endpoint.calls.total()
        await time.pass_by(20)
        assert endpoint.calls.total() - calls <= 2.4 * 20, endpoint.calls
        assert len(late) == 20
        assert max(late) < BLOCK_S / 4


async def test_a_local_chain_is_seen_within_half_a_second(deployed: Any) -> None:
    """One that makes blocks when it likes, and announces none."""
    async with (
        answering(PROFILES[0], deployed.chain.rpc_url) as endpoint,
        reading_in_time(deployed, endpoint.url, itertools.cycle((1, 7, 2, 40, 3))) as (time, late),
    ):
        await time.pass_by(10)
        assert len(late) == 10
        assert max(late) <= 0.5


async def test_a_block_that_the_endpoint_announces_is_read_without_polling(
    deployed: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    chain, writer = await deployed.client(), await deployed.client()
    monkeypatch.setattr(PollPace, "pause_s", 3600.0)
    async with reading(chain) as items:
        await until(lambda: chain._pace._is_told, timeout_s=20)
        for count, name in enumerate(("one", "two", "three"), start=1):
            await writer.apply_object(1, object_id(name, ""), Generation(0), b"space")
            await until(
                lambda count=count: sum(isinstance(event, ObjectApplied) for event in events_in(items)) == count, timeout_s=20
            )
    assert not chain._pace._is_told, "the subscription ends with the reader"


async def test_a_receipt_is_read_when_the_endpoint_announces_a_block(deployed: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    chain = await deployed.client()
    monkeypatch.setattr(sender, "POLL_FIRST_S", 3600.0)
    async with reading(chain):
        await until(lambda: chain._pace._is_told, timeout_s=20)
        writing = asyncio.create_task(chain.apply_object(1, object_id("one", ""), Generation(0), b"space"))
        await until(lambda: chain.sender.is_waiting or writing.done(), timeout_s=20)
        await deployed.rpc.find(object, "anvil_mine", "0x1")
        await until(writing.done, timeout_s=20)
    assert writing.result() == 1


def events_in(items: list[Any]) -> list[Any]:
    return [event for item in items if isinstance(item, BlockEvents) for event in item.events]


@pytest.mark.parametrize("profile", PROFILES, ids=lambda profile: profile.name)
async def test_levels_are_asked_for_while_an_event_waits_for_them(profile: Profile, deployed: Any) -> None:
    """A chain that has none is asked a few times, and then it is said."""
    async with answering(profile, deployed.chain.rpc_url) as endpoint:
        chain = await deployed.client(rpc_url=endpoint.url)
        looks = Looks(chain)
        async with reading(chain) as items:
            await chain.apply_object(1, object_id("default", ""), Generation(0), b"space")
            await until(lambda: any(isinstance(item, BlockEvents) and item.events for item in items), timeout_s=20)
            newest = int(await deployed.rpc.call(str, "eth_blockNumber"), 16)
            await deployed.mine(4)
            if profile.levels:
                await until(
                    lambda: Finality.FINALIZED in {item.finality for item in _levels(items) if item.block >= newest}, timeout_s=20
                )
                assert chain.missing_levels == []
            else:
                await until(lambda: chain.missing_levels == [Finality.SAFE, Finality.FINALIZED], timeout_s=20)
            await until(lambda before=looks.count: looks.count > before, timeout_s=20)
            before, asked = looks.count, _asked(endpoint)
            await until(lambda: looks.count >= before + 20, timeout_s=20)
            assert _asked(endpoint) - asked <= looks.count - before + 5, "the newest block each time, and seldom another"


def _levels(items: list[Any]) -> list[Finalized]:
    return [item for item in items if isinstance(item, Finalized)]


@pytest.mark.parametrize("profile", PROFILES, ids=lambda profile: profile.name)
async def test_a_new_registry_is_told_what_its_nodes_can_wait_for(profile: Profile, deployed: Any) -> None:
    async with answering(profile, deployed.chain.rpc_url) as endpoint:
        assert await finality.deepest([endpoint.url]) == (Finality.FINALIZED if profile.levels else Finality.LATEST)


def _asked(endpoint: Endpoint) -> int:
    return endpoint.calls["eth_getBlockByNumber"]


@pytest.mark.parametrize(
    ("name", "limit", "refused_most"),
    [("infura", 100, 1), ("alchemy", 10, 1), ("quicknode", 100, 4), ("besu", 300, 4), ("besu", 1, 8)],
)
async def test_how_many_blocks_are_searched_at_once_is_learnt(name: str, limit: int, refused_most: int, deployed: Any) -> None:
    """Where the refusal names a number that works, from one; and never again with the same endpoint."""
    await deployed.mine(550)
    await (await deployed.client()).set_policy(b"last")
    profile = replace(next(profile for profile in PROFILES if profile.name == name), range_max=limit)
    async with answering(profile, deployed.chain.rpc_url) as endpoint:
        chain = await deployed.client(rpc_url=endpoint.url)
        for most in (refused_most, 0):
            before = endpoint.refused_ranges
            (await read_registry(chain)).close()
            assert endpoint.refused_ranges - before <= most
        if limit >= 100:
            assert endpoint.calls["eth_getLogs"] <= 2 * (600 / limit + refused_most + 4)


async def test_a_registry_is_read_through_an_endpoint_that_sells_few_calls(deployed: Any) -> None:
    """One batch for the times of so many blocks is more than it ever allows: they are asked for by and by."""
    admin = await deployed.client()
    for index in range(30):
        await admin.set_policy(b"%d" % index)
    profile = replace(
        next(profile for profile in PROFILES if profile.name == "quicknode"), calls_a_second=15, times_in_logs=False
    )
    async with answering(profile, deployed.chain.rpc_url) as endpoint:
        projection = await read_registry(await deployed.client(rpc_url=endpoint.url))
        assert projection.policy() == b"29"
        projection.close()


async def test_an_image_list_is_found_behind_any_limit(deployed: Any) -> None:
    admin = await deployed.client()
    root, images = Digest(b"\7" * 32), Digest(b"\10" * 32)
    await admin.set_image_root(root, images)
    await deployed.mine(100)
    async with answering(replace(PROFILES[0], range_max=10), deployed.chain.rpc_url) as endpoint:
        chain = await deployed.client(rpc_url=endpoint.url)
        assert await image_list_digest(chain) == images
        await admin.set_image_root(Digest(bytes(32)), Digest(bytes(32)))
        assert await image_list_digest(chain) is None


async def test_following_and_a_nodes_routine_need_no_web3(deployed: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """A node that loaded it for one of these would hold it for as long as it runs."""
    monkeypatch.delattr(contract, "_start_import")
    monkeypatch.setitem(sys.modules, "veil.cluster.chain.provider", None)
    chain = await deployed.client()
    (await read_registry(chain)).close()
    assert (await chain.head()).rv > 0
    with pytest.raises(NotFound):
        await chain.publish_node_info(PeerId(b"\7" * 32), b"info")


AGREED = {"id": 0, "result": "0x1"}


def head(number: Any) -> dict[str, Any]:
    return {"method": "eth_subscription", "params": {"subscription": "0x1", "result": {"number": number}}}


@pytest.mark.parametrize(
    ("messages", "announced"),
    [
        (None, []),
        ([{"id": 0, "error": {"code": -32601, "message": "no such method"}}, head("0x7")], []),
        ([AGREED, head("0x7"), head("0x8")], [7, 8]),
        ([AGREED, head("seven"), head("0x8")], []),
        ([AGREED, head("0x7"), head(None), head("0x8")], [7]),
    ],
)
async def test_a_subscription_that_is_refused_ends_or_says_nonsense_is_given_up_and_tried_again(
    messages: list[Any] | None, announced: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    pace, heard, attempts, again = PollPace(), list[int](), list[web.Request](), asyncio.Event()
    monkeypatch.setattr(pace, "announce", heard.append)
    monkeypatch.setattr(new_heads, "AGAIN_FIRST_S", 0.001)

    async def serve(request: web.Request) -> web.StreamResponse:
        attempts.append(request)
        if len(attempts) > 1:
            again.set()
        if messages is None or again.is_set():
            return web.Response(status=405)
        socket = web.WebSocketResponse()
        await socket.prepare(request)
        assert await socket.receive_json() == new_heads.SUBSCRIBE
        for message in messages:
            await socket.send_json(message)
        await socket.close()
        return socket

    application = web.Application()
    application.router.add_get("/", serve)
    async with TestServer(application) as server, asyncio.timeout(20):
        hearing = asyncio.create_task(new_heads.hear_new_heads(str(server.make_url("/")), pace))
        await again.wait()
        hearing.cancel()
        await asyncio.gather(hearing, return_exceptions=True)
    assert (heard, pace._subscriptions) == (announced, 0)
