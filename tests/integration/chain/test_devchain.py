"""The dev chain lives on its own, comes back with its state, and a follower survives that."""

import asyncio
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.waiting import ENOUGH_S, until
from veil.base.types import Generation, Secret
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.events.pace import PollIntervals
from veil.cluster.chain.governance.deploy import deploy_registry
from veil.cluster.chain.ports import EMPTY_HEAD, BlockEvents, Rollback
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import ConfigInvalid
from veil.model.wire.objects import object_id

pytestmark = pytest.mark.chain


async def _block(url: str) -> int:
    rpc = Rpc(url)
    try:
        return int(await rpc.call(str, "eth_blockNumber"), 16)
    finally:
        await rpc.close()


def _written(state: Path) -> int:
    """The newest block in the state file; -1 while that is being written."""
    try:
        return int(json.loads(state.read_text())["best_block_number"])
    except OSError, ValueError:
        return -1


async def test_it_survives_kill_and_its_launcher(tmp_path: Path) -> None:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    signer = LocalSigner.generate()
    try:
        await chain.fund(signer.address, 5)
        registry, block = await deploy_registry(chain.rpc_url, signer, signer.address)
        client = RegistryChain(chain.rpc_url, registry, signer, deploy_block=block, intervals=PollIntervals(poll_s=0.02))
        await client.start()
        first = (await client.head()).rv
        await client.apply_object(1, object_id("default", ""), Generation(0), b"kept")
        stream = client.follow(from_block=0, from_head=EMPTY_HEAD)
        seen = [item async for item in _until_head(stream, first + 1)]
        assert isinstance(seen[-1], BlockEvents)
        before, url = await _block(chain.rpc_url), chain.rpc_url
        await until(lambda: _written(tmp_path / "chain" / "anvil.json") >= before, every_s=0.02)
        os.kill(chain.pid, signal.SIGKILL)
        again = DevChain(tmp_path / "chain")
        assert again.pid == chain.pid
        await until(lambda: not chain.running(), every_s=0.01)
        await again.start()
        assert again.rpc_url == url, "others have recorded its address"
        assert await _block(url) >= before
        assert (await client.head()).rv == first + 1
        await client.apply_object(1, object_id("default", ""), Generation(1), b"after")
        heads = [item async for item in _until_head(stream, first + 2)]
        assert heads
        await client.close()
        third = DevChain(tmp_path / "chain")
        assert third.running()
        await third.start()
        assert third.pid == again.pid, "a second start finds it running"
        await third.stop()
        assert not third.running()
        assert not again.running()
    finally:
        await chain.stop()
        await DevChain(tmp_path / "chain").stop()


ENDING = """
import ctypes, threading, time
threading.Thread(target=time.sleep, args=(60,)).start()
print("ends", flush=True)
ctypes.CDLL(None).pthread_exit(None)
"""
"""Its first thread is gone, and with it the command line. Its files and ports are there."""


def test_one_that_is_ending_still_runs(tmp_path: Path) -> None:
    """A new one would find its port taken."""
    with subprocess.Popen([sys.executable, "-c", ENDING], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        while Path(f"/proc/{process.pid}/cmdline").read_bytes():
            time.sleep(0.01)
        (tmp_path / "chain.json").write_text(json.dumps({"pid": process.pid, "port": 1}))
        assert DevChain(tmp_path).running()
        process.kill()
        process.wait()
        assert not DevChain(tmp_path).running()


async def test_a_busy_chain_that_keeps_no_old_states(tmp_path: Path) -> None:
    """Its newest state is often gone before it is asked for: writers and followers ask again."""
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    clients: list[RegistryChain] = []
    try:
        signers = [LocalSigner.generate() for _ in range(3)]
        for signer in signers:
            await chain.fund(signer.address)
        registry, block = await deploy_registry(chain.rpc_url, signers[0], signers[0].address)
        for signer in signers:
            clients.append(
                RegistryChain(chain.rpc_url, registry, signer, deploy_block=block, intervals=PollIntervals(poll_s=0.02))
            )
            await clients[-1].start()

        async def write(client: RegistryChain, space: str) -> None:
            await client.apply_object(1, object_id(space, ""), Generation(0), b"space")
            for index in range(6):
                await client.apply_object(2, object_id(space, f"w{index}"), Generation(0), b"x")

        first = (await clients[0].head()).rv
        writing = [asyncio.create_task(write(client, f"space{index}")) for index, client in enumerate(clients)]
        found = [item async for item in _until_head(clients[0].follow(from_block=0, from_head=EMPTY_HEAD), first + 21)]
        await asyncio.gather(*writing)
        assert not any(isinstance(item, Rollback) for item in found)
        assert sum(len(item.events) for item in found if isinstance(item, BlockEvents)) == first + 21
    finally:
        for client in clients:
            await client.close()
        await chain.stop()


async def _until_head(stream, rv: int):  # type: ignore[no-untyped-def]
    async with asyncio.timeout(ENOUGH_S):
        async for item in stream:
            if isinstance(item, BlockEvents | Rollback):
                yield item
            if isinstance(item, BlockEvents) and item.head.rv == rv:
                return


async def test_it_mines_at_once_and_once_a_second(tmp_path: Path) -> None:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    try:
        async with asyncio.timeout(ENOUGH_S):
            while True:  # a pause makes one try slow; a chain that mines more rarely makes all slow
                began_s, first = time.monotonic(), await _block(chain.rpc_url)
                while await _block(chain.rpc_url) < first + 2:
                    await asyncio.sleep(0.1)
                if time.monotonic() - began_s < 4:
                    break
    finally:
        await chain.stop()


def test_keys_are_private(tmp_path: Path) -> None:
    signer = LocalSigner.generate()
    path = tmp_path / "operator.key"
    signer.save(path)
    assert path.stat().st_mode & 0o777 == 0o600
    assert LocalSigner.load(path).address == signer.address
    with pytest.raises(FileExistsError):
        signer.save(path)
    path.chmod(0o640)
    with pytest.raises(ConfigInvalid, match="other users may read"):
        LocalSigner.load(path)
    with pytest.raises(ConfigInvalid):
        LocalSigner(Secret(bytes(32)))
