"""Chains of older forks, and small ones: the registry works there, or what is missing is named before anything is paid for."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.ports import free_port
from tests.integration.chain.liar import Answer, liar
from tests.waiting import ENOUGH_S
from veil.base.types import Generation
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import find_anvil
from veil.cluster.chain.endpoints.rpc import LATEST_TRIES_MAX, Rpc
from veil.cluster.chain.governance.deploy import BLOCK_GAS_MIN, Governance, check_chain, deploy_governed, sending
from veil.cluster.chain.governance.upgrades import status
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import ChainUnavailable, ConfigInvalid
from veil.model.wire.objects import object_id
from veil.model.wire.policy import read_policy

pytestmark = pytest.mark.chain


@asynccontextmanager
async def anvil(where: Path, *arguments: str) -> AsyncIterator[str]:
    port = str(free_port())
    child = await asyncio.create_subprocess_exec(find_anvil(), "--port", port, "--silent", *arguments, cwd=where)
    rpc = Rpc(f"http://127.0.0.1:{port}")
    try:
        async with asyncio.timeout(ENOUGH_S):
            while True:
                try:
                    await rpc.call(str, "eth_chainId")
                    break
                except ChainUnavailable:
                    await asyncio.sleep(0.05)
        yield rpc.url
    finally:
        await rpc.close()
        child.terminate()
        await child.wait()


async def funded(url: str) -> LocalSigner:
    signer, rpc = LocalSigner.generate(), Rpc(url)
    await rpc.find(object, "anvil_setBalance", signer.address, hex(10**20))
    await rpc.close()
    return signer


@pytest.mark.parametrize("fork", ["istanbul", "berlin", "london", "shanghai", "osaka"])
async def test_a_registry_on_a_chain_of_that_fork(tmp_path: Path, fork: str) -> None:
    """Before London there is no base fee, and transactions have one price."""
    async with anvil(tmp_path, "--hardfork", fork) as url:
        signer = await funded(url)
        who = signer.address
        made = await deploy_governed(
            [url], signer, governance=Governance(admin=who, guardian=who, proposers=[who], delay_s=60), finality="latest"
        )
        chain = RegistryChain(url, made.registry, signer, deploy_block=made.block)
        await chain.start()
        assert await chain.apply_object(1, object_id("default", ""), Generation(0), b"x") == 1
        assert (await status(chain)).timelock == made.timelock
        assert read_policy(await chain.get_policy()).finality == "latest"
        await chain.close()


async def test_the_least_blocks_have_room_for_a_registry(tmp_path: Path) -> None:
    async with anvil(tmp_path, "--gas-limit", str(BLOCK_GAS_MIN)) as url:
        signer = await funded(url)
        who = signer.address
        assert (
            await deploy_governed([url], signer, governance=Governance(admin=who, guardian=who, proposers=[who], delay_s=60))
        ).block


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (("--hardfork", "petersburg"), "older than Ethereum's Istanbul"),
        (("--gas-limit", "4700000"), "has room for 4,700,000 gas"),
    ],
)
async def test_what_a_chain_lacks_is_named(tmp_path: Path, arguments: tuple[str, str], said: str) -> None:
    async with anvil(tmp_path, *arguments) as url:
        signer = await funded(url)
        who = signer.address
        with pytest.raises(ConfigInvalid, match=said):
            await deploy_governed([url], signer, governance=Governance(admin=who, guardian=who, proposers=[who], delay_s=60))
        rpc = Rpc(url)
        assert int(await rpc.call(str, "eth_getTransactionCount", who, "latest"), 16) == 0
        await rpc.close()


async def test_a_missing_state_is_not_taken_for_an_old_fork(tmp_path: Path) -> None:
    errors = [{"code": -32602, "message": "BlockOutOfRangeError"}] * LATEST_TRIES_MAX

    def twist(method: str, params: list[Any], answer: Answer) -> Answer:
        is_refused = method == "eth_call" and params[0]["data"] != "0x00" and errors
        return {"id": answer["id"], "error": errors.pop()} if is_refused else answer

    async with anvil(tmp_path) as upstream, liar(upstream, twist) as url, sending([url], LocalSigner.generate()) as sender:
        await check_chain(sender.endpoints)
    assert not errors
