"""A VEIL_CONTRACT_BLOCK that is too late is named with its right value, and no endpoint is blamed for it."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from tests.integration.chain.clients import PROFILES, answering
from tests.integration.chain.deployed import Deployed
from veil.base.settings.loading import write_settings
from veil.cli.diagnosis import local_checks
from veil.client.command_line.check_results import Level
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.events.first_block import REQUESTS_MAX, check_first_block
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.events.pace import PollIntervals
from veil.errors import ConfigInvalid

pytestmark = pytest.mark.chain
NO_OLD_STATES = replace(next(profile for profile in PROFILES if profile.name == "geth"), range_max=10, states=1)
FAR = 1_000_000


@asynccontextmanager
async def reading_from(deployed: Deployed, block: int, *urls: str) -> AsyncIterator[RegistryChain]:
    chain = RegistryChain(urls, deployed.registry, deployed.signers[0], deploy_block=block, intervals=PollIntervals(poll_s=0.02))
    try:
        await chain.start()
        yield chain
    finally:
        await chain.close()


@pytest.mark.parametrize(("late", "said"), [(1, "registry's first"), (25, "registry's first"), (FAR, "chain's newest")])
async def test_a_reader_names_the_setting_and_keeps_its_endpoints(deployed: Deployed, late: int, said: str) -> None:
    await deployed.mine(5)
    await (await deployed.client()).grant_role("ARBITER", deployed.signers[1].address)
    await deployed.mine(30)
    async with (
        answering(NO_OLD_STATES, deployed.chain.rpc_url) as pruned,
        reading_from(deployed, deployed.block + late, pruned.url, deployed.chain.rpc_url) as chain,
    ):
        with pytest.raises(ConfigInvalid, match=f"VEIL_CONTRACT_BLOCK=.* the {said} block.*right value is {deployed.block}$"):
            await read_registry(chain)
        assert not chain.endpoints.complaints


async def test_a_block_that_is_right_or_early_passes_without_old_states(deployed: Deployed) -> None:
    await deployed.mine(5)
    async with answering(NO_OLD_STATES, deployed.chain.rpc_url) as pruned:
        for block in (deployed.block, deployed.block - 1):
            await check_first_block([pruned.url], deployed.registry, block)
        assert pruned.calls["eth_getLogs"] >= 2


async def test_the_search_for_the_right_block_is_bounded(deployed: Deployed) -> None:
    await deployed.mine(2 * REQUESTS_MAX)
    async with answering(replace(NO_OLD_STATES, range_max=1), deployed.chain.rpc_url) as narrow:
        with pytest.raises(ConfigInvalid, match=r"after the chain's newest block, \d+$"):
            await check_first_block([narrow.url], deployed.registry, FAR)
        assert narrow.calls["eth_getLogs"] == REQUESTS_MAX


async def test_the_doctor_names_the_right_block(deployed: Deployed, tmp_path: Path) -> None:
    await deployed.mine(5)
    settings = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": deployed.chain.rpc_url, "VEIL_CONTRACT_ADDRESS": deployed.registry}
    for late in (0, 3, FAR):
        write_settings(tmp_path, settings | {"VEIL_CONTRACT_BLOCK": str(deployed.block + late), "VEIL_RUNTIME": "process"})
        found = await asyncio.to_thread(lambda: list(local_checks.findings(tmp_path, 0.0)))
        ((endpoint,), (contract,)) = ([one for one in found if one.check == check] for check in ("chain", "contract"))
        assert (endpoint.level, contract.level) == (Level.OK, Level.FAIL if late else Level.OK)
        assert contract.message.endswith(f"the right value is {deployed.block}") == bool(late)
