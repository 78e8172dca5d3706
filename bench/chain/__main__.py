"""What the registry costs: ``python -m bench.chain [--json | --markdown]``. A fresh anvil, a fresh registry, real transactions.

Gas is what receipts say. Every operation is measured twice, beside 10 and beside 1,000 nodes and objects: an operation that
walks over anything would show. A cold sync is a new client with an empty store.db that follows until it has the registry's
head, with ten objects in a block; what a plain ``eth_getLogs`` of the same range takes, decoded as JSON and nothing else, is
measured in the same run. The watch latency is from the answer to ``eth_sendRawTransaction`` to the commit of the projection, at
moments that no poll knows of, on a registry that is still small: anvil makes the state's root anew with each block, which takes
it longer than anything here once there is much. A burst is objects that one client applies at once, and the CPU that this
process takes for each, until all receipts are there. With a state channel three replicas are timed on a cluster whose blocks
come every 12 s (:mod:`bench.channel`), and a day is what :data:`bench.chain.channel.DAY` says.
"""

import argparse
import asyncio
import hashlib
import json
import os
import random
import statistics
import tempfile
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from bench import channel
from bench.chain import channel as chain_channel
from bench.chain import steps as chain_steps
from veil.base.identity import Identity
from veil.base.types import Address, ObjectId, namespace_of
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.rpc import LogEntry, Rpc
from veil.cluster.chain.events.projector import follow
from veil.cluster.chain.governance.deploy import deploy_registry
from veil.cluster.chain.ports import ENVELOPE_MAX_BYTES
from veil.cluster.chain.transactions.object_batches import OBJECTS_MAX
from veil.cluster.chain.transactions.receipts import SentReceipt
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.host.runtime.daemon import why_unavailable as unavailable
from veil.model.store.projection import Projection
from veil.model.wire.codec import encode
from veil.model.wire.nodes import NodeInfo, prove_possession
from veil.model.wire.objects import KINDS, DemandEnvelope, demand_id, encode_envelope, object_id
from veil.model.wire.signed import sign

FEW, MANY = 10, 1_000
SYNCED = 10_000
WATCHED = 200
SYNCS = 5
BURST = 100
BATCH = 256
"""Leaves of one append."""
DEMANDS = 50
"""Of a new epoch, in one transaction."""
CHANNEL_RUNS = 5
IN_BLOCK = 10
"""Transactions in a block while the registry is filled: few enough that the base fee does not rise."""
SEED = 2026
WORKLOAD, NAMESPACE = 2, 1
SPACE = object_id("bench", "")
PROMISES = {
    "apply_create": 105_000,
    "apply_update": 70_000,
    "register": 70_000,
    "append": 70_000,
    "anchor_batch_256_each": 300,
    "new_workload": 245_000,
    "demand_each": 70_000,
    "day_with_channel": 15_000_000,
    "channel_three_s": 5.0,
    "cold_sync_10000_s": 1.0,
    "watch_p50_ms": 50.0,
}

Gas = dict[str, int]


class Figure(msgspec.Struct, frozen=True, kw_only=True):
    """One run. ``gas``: beside MANY nodes and objects; ``gas_growth``: the worst operation's there over that beside FEW."""

    gas: dict[str, float]
    gas_growth: float
    gas_growth_of: str
    cold_sync_10000_s: float
    plain_get_logs_s: float
    watch_p50_ms: float
    watch_p99_ms: float
    burst_100_s: float
    burst_cpu_each_ms: float
    get_logs_p50_ms: float
    channel_three_s: float | None
    """None where no container runs."""
    load_average: float


class Bench:
    """One registry, its administrator (who is also an operator), and transactions in bulk."""

    def __init__(self, rpc_url: str, signer: LocalSigner, registry: Address, block: int) -> None:
        self.url, self.signer, self.registry, self.block = rpc_url, signer, registry, block
        self.rpc = Rpc(rpc_url)
        self.chain = RegistryChain(rpc_url, registry, signer, deploy_block=block)
        self.filled = 0

    async def gas(self, function: str, *args: Any) -> int:
        return (await self._send(function, *args)).gas_used

    async def _send(self, function: str, *args: Any, value_wei: int = 0) -> SentReceipt:
        return await self.chain._send(function, *args, value_wei=value_wei)

    async def bulk(self, calls: Sequence[tuple[str, tuple[Any, ...]]]) -> None:
        """Many calls, one transaction each, IN_BLOCK of them in a block, without waiting for receipts one by one."""
        chain_id, nonce = int(await self.rpc.call(str, "eth_chainId"), 16), await self._nonce()
        await self.rpc.find(object, "evm_setAutomine", False)
        for first in range(0, len(calls), IN_BLOCK):
            block = calls[first : first + IN_BLOCK]
            raws = [await self._signed(chain_id, nonce + i, function, args) for i, (function, args) in enumerate(block)]
            for answer in await self.rpc.batch([("eth_sendRawTransaction", ["0x" + raw.hex()]) for raw in raws]):
                answer.value(str)
            await self.rpc.find(object, "anvil_mine", "0x1")
            nonce += len(block)
        await self.rpc.find(object, "evm_setAutomine", True)
        assert await self._nonce() == nonce

    async def _nonce(self) -> int:
        return int(await self.rpc.call(str, "eth_getTransactionCount", self.signer.address, "latest"), 16)

    async def _signed(self, chain_id: int, nonce: int, function: str, args: tuple[Any, ...]) -> bytes:
        fees = {"maxFeePerGas": 100 * 10**9, "maxPriorityFeePerGas": 1, "gas": 400_000}
        call = {"to": self.registry, "value": 0, "data": self.chain.encode(function, *args), "type": 2}
        return await self.signer.sign_transaction({**call, **fees, "chainId": chain_id, "nonce": nonce})

    async def fill(self, count: int) -> None:
        """Up to ``count`` nodes and objects."""
        calls: list[tuple[str, tuple[Any, ...]]] = []
        for index in range(self.filled, count):
            node = Identity.generate()
            calls.append(("registerNodeWithProof", (node.peer_id, self.signer.address, self._proof(node))))
            calls.append(("approveNode", (node.peer_id,)))
            calls.append(("applyObject", (WORKLOAD, object_id("bench", f"w{index}"), 0, _envelope(), 0)))
        self.filled = count
        await self.bulk(calls)

    async def objects(self, count: int) -> None:
        """``count`` objects more."""
        await self.bulk([("applyObject", (WORKLOAD, object_id("bench", f"s{i}"), 0, _envelope(), 0)) for i in range(count)])

    def _proof(self, node: Identity) -> bytes:
        return prove_possession(node, self.chain.cluster, self.signer.address)

    def _info(self, node: Identity) -> bytes:
        info = NodeInfo(peer=node.peer_id, sequence=1, name="node", addresses=("/ip4/192.0.2.1/tcp/4001",))
        return encode(sign(node, self.chain.cluster, info))

    async def operations(self, tag: str) -> Gas:
        """The gas of every operation, on fresh things named after ``tag``."""
        made, node, other = object_id("bench", f"made {tag}"), Identity.generate(), Identity.generate()
        peer = node.peer_id
        shard = len(tag) % 16
        many = [(WORKLOAD, object_id("bench", f"{tag} {index}"), 0, _envelope(), 0) for index in range(OBJECTS_MAX)]
        fresh = object_id("bench", f"fresh {tag}")
        both = [(WORKLOAD, fresh, 0, _envelope(), 0), (KINDS["Demand"], demand_id(fresh, 1), 0, _envelope(), 0)]
        steps: list[tuple[str, str, tuple[Any, ...]]] = [
            ("apply_create", "applyObject", (WORKLOAD, made, 0, _envelope(), 0)),
            ("apply_update", "applyObject", (WORKLOAD, made, 1, _envelope(), 0)),
            ("apply_both", "applyObjects", (both,)),
            (f"apply_{OBJECTS_MAX}", "applyObjects", (many,)),
            (f"demands_{DEMANDS}", "applyObjects", ([_demand(f"{tag} {index}") for index in range(DEMANDS)],)),
            ("delete", "deleteObject", (WORKLOAD, made, 2)),
            ("register", "registerNode", (peer, self.signer.address)),
            ("prove", "proveNode", (peer, self._proof(node))),
            ("register_with_proof", "registerNodeWithProof", (other.peer_id, self.signer.address, self._proof(other))),
            ("approve", "approveNode", (peer,)),
            ("publish_node_info", "publishNodeInfo", (peer, self._info(node))),
            ("cordon", "setNodeStatus", (peer, 3)),
            ("remove", "removeNode", (other.peer_id,)),
            ("append", "appendPlacements", (shard, 1, _hash(f"one {tag}"), 1, _hash("data"))),
            ("append_256", "appendPlacements", (shard, 2, _hash(f"batch {tag}"), BATCH, _hash("data"))),
            ("anchor", "anchorDeployment", (_hash(f"note {tag}"),)),
            ("set_access", "setAccess", (namespace_of(SPACE), LocalSigner.generate().address, 5)),
        ]
        found = {name: await self.gas(function, *args) for name, function, args in steps}
        found["new_workload"] = found["apply_both"] + found["append"]
        about = {"peer": peer, "note": _hash(f"note {tag}"), "space": namespace_of(SPACE), "account": self.signer.address}
        for step in chain_steps.steps(tag, **about):  # type: ignore[arg-type]
            receipt = await self._send(step.function, *step.args, value_wei=step.value_wei)
            found |= {step.name: receipt.gas_used} if step.name else {}
        return found | await chain_channel.measured(self.chain, self.rpc, self.signer, peer)

    async def cold_sync(self, store: Path) -> float:
        """Seconds until an empty projection has the registry's present head."""
        chain = RegistryChain(self.url, self.registry, self.signer, deploy_block=self.block)
        await chain.start()
        head = await chain.head()
        projection = Projection(store, chain.cluster)
        begin_s = time.perf_counter()
        following = asyncio.create_task(follow(chain, projection))
        await projection.wait_until(lambda: projection.head() == (head.rv, head.accumulator), 120)
        taken_s = time.perf_counter() - begin_s
        assert len(projection.objects()) >= SYNCED
        await _end(following)
        projection.close()
        await chain.close()
        return taken_s

    async def plain_get_logs(self) -> float:
        """Seconds of one request for all logs, and of decoding its JSON."""
        begin_s = time.perf_counter()
        await self.rpc.call(list[LogEntry], "eth_getLogs", self._where(self.block))
        return time.perf_counter() - begin_s

    def _where(self, first: int) -> dict[str, str]:
        return {"address": self.registry, "fromBlock": hex(first), "toBlock": "latest"}

    async def watch(self, count: int) -> tuple[list[float], list[float]]:
        """Milliseconds from sent to committed, and those of one eth_getLogs of the newest block beside."""
        projection = Projection(None, self.chain.cluster)
        following = asyncio.create_task(follow(self.chain, projection))
        head = await self.chain.head()
        await projection.wait_until(lambda: projection.head()[0] >= head.rv, 120)
        drawn, latencies_ms, plain_ms = random.Random(SEED), [], []
        chain_id, nonce = int(await self.rpc.call(str, "eth_chainId"), 16), await self._nonce()
        for index in range(count):
            await asyncio.sleep(drawn.uniform(0, 0.1))
            made = object_id("bench", f"watched {index}")
            raw = await self._signed(chain_id, nonce + index, "applyObject", (WORKLOAD, made, 0, _envelope(), 0))
            await self.rpc.call(str, "eth_sendRawTransaction", "0x" + raw.hex())
            begin_s = time.perf_counter()
            await projection.wait_until(lambda key=made: projection.object(WORKLOAD, key) is not None, 10)  # type: ignore[misc]
            latencies_ms.append((time.perf_counter() - begin_s) * 1e3)
            begin_s = time.perf_counter()
            await self.rpc.call(list[LogEntry], "eth_getLogs", {"address": self.registry, "fromBlock": "latest"})
            plain_ms.append((time.perf_counter() - begin_s) * 1e3)
        await _end(following)
        projection.close()
        return latencies_ms, plain_ms

    async def burst(self) -> tuple[float, float]:
        """Seconds for BURST objects at once, and milliseconds of this process's CPU for each."""
        begin_s, begin_cpu_s = time.perf_counter(), time.process_time()
        made = [self.gas("applyObject", WORKLOAD, object_id("bench", f"b{index}"), 0, _envelope(), 0) for index in range(BURST)]
        await asyncio.gather(*made)
        return time.perf_counter() - begin_s, (time.process_time() - begin_cpu_s) / BURST * 1e3


async def _end(task: asyncio.Task[None]) -> None:
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


def _hash(text: str) -> bytes:
    return hashlib.sha256(text.encode()).digest()


def _nonzero(size: int) -> bytes:
    """Bytes without zeros, which are the dear ones."""
    return bytes(index % 255 + 1 for index in range(size))


def _envelope() -> bytes:
    return _nonzero(ENVELOPE_MAX_BYTES)


def _demand(name: str) -> tuple[int, ObjectId, int, bytes, int]:
    """What a home node writes of a confidential workload for the epoch after."""
    of, epoch = object_id("bench", name), 2
    parts = {part: _hash(f"{part} {name}") for part in ("resources", "demand", "shared_resources", "shared_template")}
    return KINDS["Demand"], demand_id(of, epoch), 0, encode_envelope(DemandEnvelope(object_id=of, epoch=epoch, **parts)), 0


async def with_registry(work: Callable[[Bench], Awaitable[Any]]) -> Any:
    """``work`` on a fresh chain with a registry, a namespace and one Active node."""
    with tempfile.TemporaryDirectory() as directory:
        # Without a clock: a chain that has one takes no evm_setAutomine, and mines in the middle of what bulk() sends.
        chain = DevChain(Path(directory) / "chain", persist=False, block_time_s=0)
        await chain.start()
        try:
            signer = LocalSigner.generate()
            await chain.fund(signer.address, 10**6)
            registry, block = await deploy_registry(chain.rpc_url, signer, signer.address)
            bench = Bench(chain.rpc_url, signer, registry, block)
            await bench.chain.start()
            try:
                await bench.gas("applyObject", NAMESPACE, SPACE, 0, b"bench", 0)
                return await work(bench)
            finally:
                await bench.rpc.close()
                await bench.chain.close()
        finally:
            await chain.stop()


async def gas(bench: Bench) -> tuple[Gas, Gas]:
    """Every operation beside FEW and beside MANY nodes and objects."""
    await bench.fill(FEW)
    few = await bench.operations("few")
    await bench.fill(MANY)
    return few, await bench.operations("many")


def each(gas: Gas) -> dict[str, float]:
    """What one of many costs that share a transaction."""
    return {
        "anchor_batch_256_each": round(gas["append_256"] / BATCH, 1),
        "demand_each": round(gas[f"demands_{DEMANDS}"] / DEMANDS, 1),
    }


async def measure(bench: Bench, channel_s: Sequence[float]) -> Figure:
    """Everything, in one run, beside what :func:`bench.channel.apply_s` gave."""
    latencies_ms, plain_ms = await bench.watch(WATCHED)
    burst_s, burst_cpu_ms = await bench.burst()
    few, many = await gas(bench)
    await bench.objects(SYNCED)
    with tempfile.TemporaryDirectory() as directory:
        syncs_s, plain_s = [], []
        for index in range(SYNCS):
            syncs_s.append(await bench.cold_sync(Path(directory) / f"{index}.db"))
            plain_s.append(await bench.plain_get_logs())
    growth, worst = max((many[name] / few[name], name) for name in few)
    shown: dict[str, float] = {name: value for name, value in many.items() if name != "append_256"}
    return Figure(
        gas=shown | each(many) | {"day_with_channel": chain_channel.day(many)},
        gas_growth=round(growth, 4),
        gas_growth_of=worst,
        cold_sync_10000_s=round(statistics.median(syncs_s), 3),
        plain_get_logs_s=round(statistics.median(plain_s), 3),
        watch_p50_ms=round(statistics.median(latencies_ms), 1),
        watch_p99_ms=round(statistics.quantiles(latencies_ms, n=100)[98], 1),
        burst_100_s=round(burst_s, 3),
        burst_cpu_each_ms=round(burst_cpu_ms, 2),
        get_logs_p50_ms=round(statistics.median(plain_ms), 1),
        channel_three_s=round(statistics.median(channel_s), 2) if channel_s else None,
        load_average=round(os.getloadavg()[0], 2),
    )


def table(figure: Figure) -> str:
    """The run for people: each figure beside what is promised of it."""
    values: dict[str, Any] = {f"gas.{name}": value for name, value in figure.gas.items()}
    values |= {name: value for name, value in msgspec.to_builtins(figure).items() if name != "gas"}
    lines = []
    for name, value in values.items():
        promise = PROMISES.get(name.removeprefix("gas.")) if value is not None else None
        said = (
            ""
            if promise is None or value is None
            else f"promised: at most {promise:g}" + ("" if value <= promise else "  MISSED")
        )
        lines.append(f"{name:28} {value!s:>10}   {said}".rstrip())
    return "\n".join(lines)


MEANINGS = {
    "apply_create": f"a new object with an envelope of {ENVELOPE_MAX_BYTES} bytes, none of them zero",
    "apply_update": "an update of such an object",
    "apply_both": "`applyObjects`: a new Workload and its Demand, with such envelopes",
    "new_workload": "`apply_both` and `append`: two transactions until a new workload is placed",
    f"demands_{DEMANDS}": f"`applyObjects`: {DEMANDS} workloads' demands for a new key epoch",
    f"apply_{OBJECTS_MAX}": f"`applyObjects`: {OBJECTS_MAX} such new objects, the most that a node puts into one transaction",
    "delete": "an object without finalizers",
    "register": "`registerNode`: a Pending node without a proof",
    "prove": "`proveNode`",
    "register_with_proof": "`registerNodeWithProof`",
    "approve": "`approveNode`",
    "publish_node_info": "a node's info with one address",
    "cordon": "`setNodeStatus`",
    "remove": "`removeNode`",
    "append": "`appendPlacements` with one leaf",
    "append_256": f"the same with {BATCH} leaves",
    "anchor": "`anchorDeployment`",
    "set_access": "rights of one account in one namespace",
    **chain_steps.MEANINGS,
    **chain_channel.MEANINGS,
}


def page(few: Gas, many: Gas) -> str:
    """docs/reference/gas.md."""
    of_many = many[f"apply_{OBJECTS_MAX}"] / OBJECTS_MAX
    lines = [
        "# Gas",
        "",
        "The gas of each operation of the registry, from receipts. `python -m bench.chain --markdown` writes this page.",
        f"It measures in a registry with {FEW} and with {MANY:,} nodes and objects. Zero bytes cost less than others, so a",
        "signature can change a figure by a few tens of gas.",
        "",
        f"| operation | gas with {FEW} | gas with {MANY:,} | what it is |",
        "|---|---|---|---|",
        *(f"| {name} | {few[name]:,} | {many[name]:,} | {MEANINGS[name]} |" for name in few),
        "",
        f"One append of {BATCH} leaves costs {many['append_256'] / BATCH:.0f} gas per leaf. {OBJECTS_MAX} objects in one "
        "transaction cost "
        f"{of_many:,.0f} each, and {DEMANDS} demands {each(many)['demand_each']:,.0f} each.",
    ]
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.chain", description="What the registry costs.")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    parser.add_argument("--markdown", action="store_true", help="docs/reference/gas.md, which is of gas alone")
    arguments = parser.parse_args()
    if arguments.markdown:
        print(page(*asyncio.run(with_registry(gas))))
        return
    channel_s = [] if unavailable() else channel.apply_s(CHANNEL_RUNS)
    figure: Figure = asyncio.run(with_registry(lambda bench: measure(bench, channel_s)))
    print(json.dumps(msgspec.to_builtins(figure)) if arguments.json else table(figure))


if __name__ == "__main__":
    main()
