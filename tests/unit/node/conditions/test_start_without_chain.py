"""A node that knows its chain starts without it, and asks nothing else of an endpoint until that has passed the checks."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from tests.unit.cluster.chain.transactions.pool import GethPool
from tests.unit.node.world import OPERATOR
from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import ChainUnavailable
from veil.node.startup import CHAIN_WAIT_S, check_assumed_chain, start_chain

pytestmark = pytest.mark.looptime

RIGHT = {"eth_chainId": 1337, "eth_getCode": "0x60", "eth_call": "0x"}


class CheckedEndpoint(GethPool):
    """Answers only the checks of a start, and fails the test at any other call."""

    answers: dict[str, Any] | None = RIGHT

    def _result(self, method: str, *params: Any) -> Any:
        if self.answers is None:
            raise ConnectionRefusedError
        return self.answers[method]

    def local_resources(self, directory: Path, registry: Address = OPERATOR) -> Mock:
        signer = LocalSigner.generate()
        chain = RegistryChain("http://pool.invalid", registry, signer)
        chain.endpoints.current()._exchange = self.exchange  # type: ignore[method-assign]
        return Mock(chain=chain, signer=signer, settings=Mock(directory=directory), small=None)


@pytest.mark.parametrize(
    ("answers", "words"),
    [(None, "does not answer"), (RIGHT | {"eth_chainId": 5}, "leads to chain 5"), (RIGHT | {"eth_getCode": "0x"}, "no contract")],
)
async def test_it_starts_and_uses_only_the_right_chain(tmp_path: Path, answers: dict[str, Any] | None, words: str) -> None:
    endpoint, follower = CheckedEndpoint(), Mock()
    first, base = endpoint.local_resources(tmp_path), endpoint.local_resources(tmp_path)
    assert await start_chain(first, asyncio.Event())
    endpoint.answers = None
    assert await asyncio.wait_for(start_chain(base, asyncio.Event()), CHAIN_WAIT_S + 1)
    endpoint.answers = answers
    checking = asyncio.create_task(check_assumed_chain(base, follower))
    await asyncio.sleep(10)
    assert (words in follower.error.message, base.chain.cluster) == (True, first.chain.cluster)
    for call in (base.chain.head(), base.chain.set_policy(b"")):
        with pytest.raises(ChainUnavailable, match="has not reached its chain"):
            await asyncio.wait_for(call, 0.1)
    endpoint.answers = RIGHT
    await asyncio.wait_for(checking, 3)
    assert (follower.error, base.chain.endpoints.are_unchecked) == (None, False)


async def test_it_waits_for_a_registry_that_it_has_never_seen(tmp_path: Path) -> None:
    endpoint = CheckedEndpoint()
    await start_chain(endpoint.local_resources(tmp_path), asyncio.Event())
    endpoint.answers = None
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(start_chain(endpoint.local_resources(tmp_path, Address("0x" + "22" * 20)), asyncio.Event()), 60)
