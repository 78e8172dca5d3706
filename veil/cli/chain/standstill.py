"""Asks this machine whether the chain stands. A command that sends a transaction itself does that first."""

import asyncio
from pathlib import Path

from veil.base import presence
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.client.kinds import NODES
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.standstill import Standstill
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.status import chain_status
from veil.errors import VeilError
from veil.model.manifest.values.standstill import standstill_field

ANSWER_S = 5.0


async def standstill_at(directory: Path, endpoints: Endpoints) -> Standstill | None:
    """Asks the chain service in ``directory``, or else its node. Returns None also if that does not answer."""
    try:
        async with asyncio.timeout(ANSWER_S):
            if not presence.exists(ChainFiles(directory).genesis):
                return await _ask_node(directory, endpoints)
            status = await chain_status(directory)
    except VeilError, OSError:
        return None
    return Standstill(status.height, tuple(status.silent)) if status.is_stopped else None


async def _ask_node(directory: Path, endpoints: Endpoints) -> Standstill | None:
    """Returns the standstill that the node reports. The report is some seconds old, so a later block overrules it."""
    async with ApiClient(unix_config(directory / "api.sock")) as client:
        report = standstill_field((await client.list(NODES))["items"])
    if not report or int(await endpoints.current().call(str, "eth_blockNumber"), 16) != report["block"]:
        return None
    return Standstill(report["block"], tuple(report["silent"]))
