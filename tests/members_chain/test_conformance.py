"""The real client does on the members' chain what every Chain must.

One validator runs in this process, with a clock that the cases move and no pause between blocks. The two cases that take blocks
back are left out, because each block is final.
"""

import asyncio
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass

import pytest
import pytest_asyncio

from bench.chain.member_machines import MemberMachine
from tests.integration.chain.conformance import CASES, following
from tests.integration.chain.deployed import Deployed, deployed_on
from veil.base.types import Address, SystemClock
from veil.cluster.chain.devchain import WEI_PER_ETHER
from veil.cluster.chain.governance.deploy import NOWHERE, sending
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.members_chain.founding import prepare
from veil.cluster.members_chain.programs.children import until_it_answers
from veil.cluster.members_chain.programs.comet_setup import BlockPace
from veil.cluster.members_chain.programs.geth import GethClient, from_hex
from veil.cluster.members_chain.rules.genesis import ConsensusStart, Genesis
from veil.cluster.members_chain.service import ChainService

WITH_REORGS = (following.reorg_while_following, following.reorg_while_away)


class MovedClock(SystemClock):
    at_s = 0.0

    def now_s(self) -> float:
        return self.at_s


@dataclass
class OneValidator:
    rpc_url: str
    geth: GethClient
    clock: MovedClock
    rich: Sender

    async def fund(self, address: Address) -> None:
        await self.rich.send(address, b"", value_wei=1000 * WEI_PER_ETHER)


class OnMembersChain(Deployed):
    async def mine(self, blocks: int = 1) -> None:
        for _ in range(blocks):
            await self.chain.rich.send(NOWHERE, b"")

    async def advance(self, seconds: int) -> None:
        self.chain.clock.at_s = (await self.chain.geth.block()).time_s + seconds
        await self.mine()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def chain(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[OneValidator]:
    machine, clock = MemberMachine(tmp_path_factory.mktemp("validator"), None), MovedClock()
    funds, start = ((from_hex(machine.signer.address), 10**18),), ConsensusStart((machine.files.validator().peer_id,))
    genesis = Genesis("test", 2**47, int(time.time()), NOWHERE, funds, start)
    url = prepare(machine.directory, genesis, machine.host, port=machine.port, rpc_port=machine.rpc_port)
    service = asyncio.create_task(ChainService(machine.directory, machine.signer, pace=BlockPace(busy_s=0.02), clock=clock).run())
    try:
        await until_it_answers(machine.geth.block)
        while not (await machine.geth.block()).number:
            await asyncio.sleep(0.2)
        async with sending([url], machine.signer) as rich:
            yield OneValidator(url, machine.geth, clock, rich)
    finally:
        service.cancel()
        await asyncio.wait([service])


@pytest.mark.asyncio(loop_scope="module")
@pytest.mark.parametrize("case", [case for case in CASES if case not in WITH_REORGS], ids=lambda case: case.__name__)
async def test_registry(case, chain: OneValidator) -> None:
    async with deployed_on(chain, OnMembersChain) as deployed:
        await deployed.play(case)
