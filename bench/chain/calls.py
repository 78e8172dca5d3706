"""How often a node asks its chain: ``python -m bench.chain.calls [--blocks 10] [--block-time 12] [--json]``.

A member for whom nothing happens, on an anvil with a block each so many seconds, asks through a proxy that counts. What is said
when it starts is not counted. Beside it, how soon a reader sees a block of an anvil that mines when it likes.
"""

import argparse
import asyncio
import json
import random
import signal
import statistics
import sys
import tempfile
import time
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
from aiohttp import web

from veil.base.identity import Identity, peer_id_text
from veil.base.settings.loading import write_settings
from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.events.pace import GAPS_KEPT
from veil.cluster.chain.governance.deploy import deploy_registry
from veil.cluster.chain.ports import EMPTY_HEAD, BlockEvents
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.wire.nodes import prove_possession

SETTLING_BLOCKS = GAPS_KEPT + 3
"""Until the blocks of the registration, which came when they liked, are forgotten."""

SEEN = 40
"""Blocks whose way to the reader is timed."""


@asynccontextmanager
async def counted(upstream: str) -> AsyncIterator[tuple[str, Counter[str]]]:
    """A proxy's URL, and the calls that came through it, by method."""
    calls: Counter[str] = Counter()
    async with aiohttp.ClientSession() as session:

        async def serve(request: web.BaseRequest) -> web.Response:
            body = await request.read()
            asked = json.loads(body)
            calls.update(call["method"] for call in (asked if isinstance(asked, list) else [asked]))
            async with session.post(upstream, data=body, headers={"Content-Type": "application/json"}) as answer:
                return web.Response(body=await answer.read(), content_type="application/json")

        runner = web.ServerRunner(web.Server(serve))
        await runner.setup()
        site = web.TCPSite(runner, "127.0.0.1", 0)
        await site.start()
        try:
            yield f"http://127.0.0.1:{runner.addresses[0][1]}", calls
        finally:
            await runner.cleanup()


def keys_in(directory: Path) -> tuple[Identity, LocalSigner]:
    directory.mkdir(mode=0o700)
    identity, operator = Identity.generate(), LocalSigner.generate()
    identity.save(directory / "peer.key")
    operator.save(directory / "operator.key")
    return identity, operator


async def member(chain: DevChain, directory: Path, url: str) -> None:
    """Make the directory of an Active node that asks ``url``."""
    identity, operator = keys_in(directory)
    await chain.fund(operator.address)
    registry, block = await deploy_registry(chain.rpc_url, operator, operator.address)
    client = RegistryChain(chain.rpc_url, registry, operator)
    await client.start()
    proof = prove_possession(identity, client.cluster, operator.address)
    await client.register_node_with_proof(identity.peer_id, operator.address, proof)
    await client.approve_node(identity.peer_id)
    await client.close()
    settings = {
        "VEIL_NODE_NAME": "idle",
        "VEIL_NODE_PEERID": peer_id_text(identity.peer_id),
        "VEIL_CHAIN_RPC": url,
        "VEIL_CONTRACT_ADDRESS": registry,
        "VEIL_CONTRACT_BLOCK": str(block),
        "VEIL_RUNTIME": "process",
        "VEIL_LIBP2P_LISTEN": "/ip4/127.0.0.1/tcp/0",
    }
    write_settings(directory, settings)


async def idle(root: Path, blocks: int, block_s: int) -> dict[str, Any]:
    """The calls of a node during so many blocks in which nothing happens."""
    chain = DevChain(root / "slow", block_time_s=block_s, persist=False)
    await chain.start()
    try:
        async with counted(chain.rpc_url) as (url, calls):
            await member(chain, root / "node", url)
            with (root / "node.log").open("wb") as log:
                node = await asyncio.create_subprocess_exec(
                    *(sys.executable, "-m", "veil", "node", "run", "--dir", str(root / "node")), stdout=log, stderr=log
                )
            try:
                await asyncio.sleep(SETTLING_BLOCKS * block_s)
                before, began_s = calls.copy(), time.monotonic()
                await asyncio.sleep(blocks * block_s)
                assert node.returncode is None, (root / "node.log").read_text()
                asked, took_s = calls - before, time.monotonic() - began_s
            finally:
                if node.returncode is None:
                    node.send_signal(signal.SIGTERM)
                await node.wait()
    finally:
        await chain.stop()
    return {"calls_a_second": round(asked.total() / took_s, 3), "calls_a_block": asked.total() / blocks, "calls": dict(asked)}


async def seen(root: Path) -> dict[str, float]:
    """Milliseconds from a block that nobody announced to when a reader has it."""
    chain = DevChain(root / "quick", block_time_s=0, persist=False)
    await chain.start()
    rpc, operator = Rpc(chain.rpc_url), LocalSigner.generate()
    await chain.fund(operator.address)
    registry, block = await deploy_registry(chain.rpc_url, operator, operator.address)
    client = RegistryChain(chain.rpc_url, Address(registry), operator, deploy_block=block)
    await client.start()
    took_ms: list[float] = []
    stream = client.follow(from_block=0, from_head=EMPTY_HEAD)

    async def until(number: int) -> None:
        async for item in stream:
            if isinstance(item, BlockEvents) and item.block.number >= number:
                return

    try:
        await until(newest := int(await rpc.call(str, "eth_blockNumber"), 16))
        for number in range(newest + 1, newest + 1 + SEEN):
            reading = asyncio.create_task(until(number))
            await asyncio.sleep(random.uniform(0.5, 1.5))
            mined_s = time.monotonic()
            await rpc.find(object, "evm_mine")
            await reading
            took_ms.append(1000 * (time.monotonic() - mined_s))
    finally:
        await client.close()
        await rpc.close()
        await chain.stop()
    return {"seen_p50_ms": round(statistics.median(took_ms)), "seen_worst_ms": round(max(took_ms))}


async def measure(blocks: int, block_s: int) -> dict[str, Any]:
    with tempfile.TemporaryDirectory(prefix="veil-calls-") as directory:
        root = Path(directory)
        return {**await idle(root, blocks, block_s), **await seen(root)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--blocks", type=int, default=10)
    parser.add_argument("--block-time", type=int, default=12, metavar="SECONDS")
    parser.add_argument("--json", action="store_true")
    chosen = parser.parse_args()
    found = asyncio.run(measure(chosen.blocks, chosen.block_time))
    if chosen.json:
        print(json.dumps(found))
        return
    print(f"a node that idles, a block each {chosen.block_time} s: {found['calls_a_second']} calls a second, ", end="")
    print(f"{found['calls_a_block']:.1f} a block {found['calls']}")
    print(f"a new block of a local chain is seen after {found['seen_p50_ms']} ms, at worst {found['seen_worst_ms']} ms")


if __name__ == "__main__":
    main()
