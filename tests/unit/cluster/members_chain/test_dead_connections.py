"""A connection to a machine's old address does not keep the machine out."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from veil.base.types import SystemClock
from veil.cluster.members_chain.programs.comet import CometPeer
from veil.cluster.members_chain.watch.blocks import STUCK_S, BlockWatch


@pytest.mark.looptime
async def test_a_connection_that_outlasts_its_ping_restarts_cometbft(tmp_path: Path) -> None:
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    comet = Mock(peers=AsyncMock(side_effect=lambda: [CometPeer("moved", "", "", loop.time() - began_s)]))
    watch = BlockWatch(tmp_path / "verdict", b"own", Mock(offered_s=0), comet, Mock(), SystemClock())
    await asyncio.wait_for(watch.until_a_connection_blocks(), 2 * STUCK_S)
    assert loop.time() - began_s > STUCK_S
