"""Shows an operator what the registry's timelock has scheduled, and whether there is time to leave before it."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

from veil.base.settings.loading import load_settings
from veil.base.types import Address
from veil.cli.released.superseded import superseded
from veil.client.command_line.check_results import CheckResult, Level
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.governance import upgrades
from veil.cluster.chain.governance.time_to_leave import safe_delay_s, too_short
from veil.cluster.chain.governance.timelock_queue import describe_operation
from veil.cluster.chain.governance.unsigned import UnsignedRegistry
from veil.errors import VeilError
from veil.model.wire.compatibility import STANDBY_CHANNEL
from veil.model.wire.policy import least_version_in, names_channel

TODO = "if you disagree, leave before then: `veil node leave`"

HOLDS_LEAVERS = "the registry's code is of an earlier release: a pause or disputes can keep you from leaving before an upgrade"


def findings(directory: Path) -> list[CheckResult]:
    """Returns the results, which are none for a registry without a timelock, as in a development cluster."""
    return asyncio.run(_findings(directory))


async def _findings(directory: Path) -> list[CheckResult]:
    settings = load_settings(directory)
    chain = UnsignedRegistry(settings.rpc_urls, Address(settings.contract), None, deploy_block=settings.contract_block)
    results = []
    try:
        await chain.start()
        async for result in _check_governance(chain, settings.contract_block):
            results.append(result)
    except VeilError as error:
        if results:
            check = "registry"
            subject = "its rules"
        else:
            check = "scheduled"
            subject = "what is scheduled"
        results.append(CheckResult(check, Level.WARN, f"{subject} cannot be read: {error.message}", error.hint))
    finally:
        await chain.close()
    return results


async def _check_governance(chain: RegistryChain, near_block: int) -> AsyncIterator[CheckResult]:
    governing = await upgrades.governing_of(chain, near_block)
    if governing is None:
        return
    operations = [describe_operation(operation, chain.registry) for operation in await governing.waiting()]
    for operation in operations:
        yield CheckResult("scheduled", Level.WARN, f"from {operation['readyAt']} on: {'; '.join(operation['does'])}", TODO)
    if not operations:
        yield CheckResult("scheduled", Level.OK, "no change of the registry is coming")
    terms = await chain.stake_terms()
    periods = terms.unbond_period_s, terms.resolve_period_s
    if problem := too_short(await governing.timelock.delay_s(), *periods):
        yield CheckResult("registry", Level.WARN, problem, f"a proposer runs `veil registry set-delay {safe_delay_s(*periods)}`")
    if not await chain.asks_consent():
        yield CheckResult("registry", Level.WARN, HOLDS_LEAVERS, "a proposer runs `veil registry upgrade`")
    elif release := await upgrades.earlier_release(chain):
        todo = "a proposer runs `veil registry upgrade` (docs/how-to/upgrade.md#4-upgrade-the-registry)"
        yield CheckResult("registry", Level.WARN, f"the registry has the code of release {release}", todo)
    for contract in await superseded(chain, governing):
        yield CheckResult("registry", Level.WARN, contract.message, contract.todo)
    policy = await chain.get_policy()
    if await chain.council() is not None and not names_channel(policy):
        least = "" if STANDBY_CHANNEL.is_in(least_version_in(policy)) else f" --least-version {STANDBY_CHANNEL.version}"
        todo = f"a majority of the organisations runs `veil policy set --channel standby{least}`"
        yield CheckResult("channel", Level.WARN, "while the chain stands, no object can change and no replica moves", todo)
