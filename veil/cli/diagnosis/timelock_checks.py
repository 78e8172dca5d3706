"""Shows an operator who does not look every day what the registry's timelock is to do: until then there is time to leave."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from veil.chain.governance import upgrades
from veil.chain.governance.timelock_queue import shown
from veil.chain.governance.unsigned import UnsignedRegistry
from veil.cli.diagnosis.node_checks import CheckResult, Level
from veil.config import load_settings
from veil.errors import NotFound, VeilError
from veil.types import Address

TODO = "if you disagree, leave with your stake before then: `veil node leave`"


def findings(directory: Path) -> Iterator[CheckResult]:
    """Yields a result for each scheduled operation, and none if there is no timelock, as in a development cluster."""
    try:
        found = asyncio.run(_scheduled(directory))
    except NotFound:
        return
    except VeilError as error:
        yield CheckResult("scheduled", Level.WARN, f"what is scheduled cannot be read: {error.message}", error.hint)
        return
    for one in found:
        yield CheckResult("scheduled", Level.WARN, f"from {one['readyAt']} on: {'; '.join(one['does'])}", TODO)
    if not found:
        yield CheckResult("scheduled", Level.OK, "no change of the registry is coming")


async def _scheduled(directory: Path) -> list[dict[str, Any]]:
    settings = load_settings(directory)
    chain = UnsignedRegistry(settings.rpc_urls, Address(settings.contract), None, deploy_block=settings.contract_block)
    try:
        await chain.start()
        return [shown(one, chain.registry) for one in await upgrades.scheduled(chain, settings.contract_block)]
    finally:
        await chain.close()
