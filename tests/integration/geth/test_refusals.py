"""geth refuses in the words that its profile emulates, and Veil understands them."""

import asyncio
import re
from collections.abc import Awaitable, Iterator

import pytest

from tests.integration.chain.clients import PROFILES
from tests.integration.geth.chain import Geth, needs_geth
from veil.cluster.chain.endpoints.endpoint import is_behind
from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.chain.transactions.signer import LocalSigner

pytestmark = [pytest.mark.chain, needs_geth]

PROFILE = next(profile for profile in PROFILES if profile.name == "geth")
NO_BLOCK = {"blockHash": "0x" + "11" * 32}
FAR = hex(10**9)


@pytest.fixture(scope="module")
def geth(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Geth]:
    started = Geth(tmp_path_factory.mktemp("geth"))
    started.start()
    try:
        asyncio.run(started.until_it_answers())
        yield started
    finally:
        started.stop()


async def refusal(asked: Awaitable[object]) -> RpcRefused:
    with pytest.raises(RpcRefused) as raised:
        await asked
    return raised.value


async def send(geth: Geth, signer: LocalSigner, nonce: int, value_wei: int = 0) -> None:
    transaction = {"chainId": 1337, "from": signer.address, "to": signer.address, "nonce": nonce, "value": value_wei}
    transaction |= {"data": b"", "gas": 21_000, "maxFeePerGas": 10**10, "maxPriorityFeePerGas": 10**9}
    raw = await signer.sign_transaction(transaction)
    await geth.ask("eth_sendRawTransaction", "0x" + raw.hex())


async def test_its_pool_says_what_the_profile_says(geth: Geth) -> None:
    signer, said = LocalSigner.generate(), dict[str, RpcRefused]()
    said["insufficient funds"] = await refusal(send(geth, signer, 0))
    await geth.fund(signer.address)
    await send(geth, signer, 5)  # it stays in the pool, behind a gap
    said["already imported"] = await refusal(send(geth, signer, 5))
    await send(geth, signer, 0)
    while await geth.ask("eth_getTransactionCount", signer.address, "latest") == "0x0":
        await geth.until_block(await geth.newest() + 1)
    await geth.until_its_pool_knows()
    said["nonce too low"] = await refusal(send(geth, signer, 0, value_wei=1))
    real = {words: (one.code, re.sub(r"\d+", "N", one.said)) for words, one in said.items()}
    assert real == {words: (one.code, re.sub(r"\d+", "N", one.message)) for words, one in PROFILE.says.items()}


@pytest.mark.parametrize(
    "call",
    [
        ("eth_call", {}, FAR),
        ("eth_call", {}, NO_BLOCK),
        ("eth_getLogs", {"fromBlock": "0x1", "toBlock": FAR}),
        ("eth_getLogs", NO_BLOCK),
    ],
    ids=["a call by number", "a call by hash", "logs by number", "logs by hash"],
)
async def test_a_block_that_it_lacks_means_that_it_is_behind(geth: Geth, call: tuple[str, ...]) -> None:
    assert is_behind(await refusal(geth.ask(*call)))
