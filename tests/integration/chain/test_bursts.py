"""Hundreds of changes at once: no reader doubts the endpoint, and senders do not wait for each other."""

import asyncio
import itertools
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from tests.integration.chain.liar import liar
from veil.base.types import Generation
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints import rpc
from veil.cluster.chain.endpoints.failover import HEAD_CALL
from veil.cluster.chain.events import informer
from veil.cluster.chain.governance.deploy import deploy_registry
from veil.cluster.chain.ports import EMPTY_HEAD, BlockEvents, Rollback
from veil.cluster.chain.transactions import sending
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.wire.objects import object_id

pytestmark = pytest.mark.chain
SENDERS = 3
EACH = 60
READERS = 3
SPACE = object_id("default", "")


class Reading:
    """One follower from the beginning: how far it is, and whether it ever went back."""

    def __init__(self, chain: RegistryChain) -> None:
        self.rv = self.rollbacks = 0
        self._moved = asyncio.Event()
        self.task = asyncio.create_task(self._read(chain))

    async def _read(self, chain: RegistryChain) -> None:
        async for item in chain.follow(from_block=0, from_head=EMPTY_HEAD):
            if isinstance(item, Rollback):
                self.rollbacks += 1
            elif isinstance(item, BlockEvents):
                assert [event.rv for event in item.events] == list(range(self.rv + 1, item.head.rv + 1))
                self.rv = item.head.rv
            self._moved.set()

    async def until(self, rv: int) -> None:
        async with asyncio.timeout(60):
            while self.rv < rv:
                self._moved.clear()
                moved = asyncio.create_task(self._moved.wait())
                await asyncio.wait({moved, self.task}, return_when=asyncio.FIRST_COMPLETED)
                moved.cancel()
                if self.task.done():
                    self.task.result()

    async def end(self) -> None:
        self.task.cancel()
        await asyncio.gather(self.task, return_exceptions=True)


@pytest.fixture
async def clients(tmp_path: Path) -> AsyncIterator[list[RegistryChain]]:
    """Several accounts on a chain as ``veil dev`` has it: it keeps no old states, and mines by the clock besides."""
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    signers = [LocalSigner.generate() for _ in range(SENDERS)]
    for signer in signers:
        await chain.fund(signer.address)
    registry, block = await deploy_registry(chain.rpc_url, signers[0], signers[0].address)
    found = [RegistryChain(chain.rpc_url, registry, signer, deploy_block=block) for signer in signers]
    for client in found:
        await client.start()
    yield found
    for client in found:
        await client.close()
    await chain.stop()


async def test_hundreds_of_changes_are_no_contradiction(clients: list[RegistryChain], monkeypatch: pytest.MonkeyPatch) -> None:
    """Each transaction in a block of its own, as they come from many nodes; one single doubt would end a reader."""
    monkeypatch.setattr(informer, "MISMATCH_ATTEMPTS", 1)
    monkeypatch.setattr(informer, "HURRIES", 10**6)  # a block takes as long as this machine is busy
    for client in clients:
        client.sender._batches._batcher._most = 1
    readings = [Reading(client) for client in clients]

    async def create_and_delete(client: RegistryChain, space: str, index: int) -> None:
        key = object_id(space, f"w{index}")
        generation = await client.apply_object(2, key, Generation(0), b"x" * 200)
        await client.delete_object(2, key, generation)

    for index, client in enumerate(clients):
        await client.apply_object(1, object_id(f"space-{index}", ""), Generation(0), b"space")
    await asyncio.gather(
        *(create_and_delete(client, f"space-{index}", one) for index, client in enumerate(clients) for one in range(EACH))
    )
    head = await clients[0].head()
    assert head.rv > 2 * SENDERS * EACH
    for reading in readings:
        await reading.until(head.rv)
        assert reading.rollbacks == 0
        await reading.end()


async def test_a_chain_that_never_rests_is_read_all_the_same(deployed: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """While a block is being mined its state is shown, and it is not; states of older blocks are gone."""
    monkeypatch.setattr(informer, "HURRIES", 10**6)  # a block takes as long as this machine is busy
    chain, mining = await deployed.client(), [True]

    async def block(number: int) -> dict[str, Any]:
        return dict(await deployed.rpc.call(dict[str, Any], "eth_getBlockByNumber", hex(number), False))

    async def twist(method: str, params: list[Any], answer: dict[str, Any]) -> dict[str, Any]:
        if not mining[0]:
            return answer
        newest = int(await deployed.rpc.call(str, "eth_blockNumber"), 16)
        if method == "eth_getBlockByNumber" and params[0] == "latest":
            return {**answer, "result": await block(newest - 1)}
        if method != "eth_call" or params[0].get("data") != HEAD_CALL or not isinstance(params[1], dict):
            return answer
        if params[1]["blockHash"] != (await block(newest - 1))["hash"]:
            return {"jsonrpc": "2.0", "id": answer["id"], "error": {"code": -32000, "message": "BlockOutOfRangeError"}}
        return {**answer, "result": await deployed.rpc.call(str, "eth_call", params[0], "latest")}

    async def write_without_end() -> None:
        for index in itertools.count():
            await chain.apply_object(2, object_id("default", f"w{index}"), Generation(0), b"x")

    await chain.apply_object(1, SPACE, Generation(0), b"space")
    async with liar(deployed.chain.rpc_url, twist) as url:
        reading = Reading(await deployed.client(rpc_url=url))
        writing = asyncio.create_task(write_without_end())
        await reading.until((await chain.head()).rv + 30)
        assert not writing.done()
        writing.cancel()
        await asyncio.gather(writing, return_exceptions=True)
        mining[0] = False
        await reading.until((await chain.head()).rv)
        assert reading.rollbacks == 0
        await reading.end()


async def test_what_is_sent_at_once_leaves_together(clients: list[RegistryChain], monkeypatch: pytest.MonkeyPatch) -> None:
    """Two requests for a hundred transactions beside those for receipts; who is refused holds nobody up."""
    client, requests = clients[0], list[str]()
    post = rpc.Rpc._post

    async def count(self: rpc.Rpc, body: Any) -> bytes:
        methods = {call["method"] for call in (body if isinstance(body, list) else [body])}
        requests.extend(methods & {"eth_estimateGas", "eth_sendRawTransaction"})
        return await post(self, body)

    await client.apply_object(1, SPACE, Generation(0), b"space")
    monkeypatch.setattr(rpc.Rpc, "_post", count)
    wrong = client.apply_object(2, object_id("default", "wrong"), Generation(7), b"x")
    rest = [client.apply_object(2, object_id("default", f"w{index}"), Generation(0), b"x") for index in range(100)]
    refused, *made = await asyncio.gather(wrong, *rest, return_exceptions=True)
    assert type(refused).__name__ == "Conflict"
    assert made == [1] * 100
    least = -(-101 // sending.TOGETHER_MAX)
    assert requests.count("eth_estimateGas") == requests.count("eth_sendRawTransaction") == least


@pytest.mark.parametrize(("batch_max", "refusing"), [(1, "object"), (3, "first"), (3, "each")])
async def test_an_endpoint_that_takes_few_calls_in_one_request(deployed: Any, batch_max: int, refusing: str) -> None:
    async with liar(
        deployed.chain.rpc_url, lambda _method, _params, answer: answer, batch_max=batch_max, refusing=refusing
    ) as url:
        client = await deployed.client(rpc_url=url)
        reading = Reading(client)
        await client.apply_object(1, SPACE, Generation(0), b"space")
        made = [client.apply_object(2, object_id("default", f"w{index}"), Generation(0), b"x") for index in range(5)]
        assert await asyncio.gather(*made) == [1] * 5
        await reading.until((await client.head()).rv)
        await reading.end()
        await client.close()
