"""Which copies and restores run together on one node."""

import asyncio
from pathlib import Path

import pytest

from tests.unit.node.shared_node import TRANSFER_S, SharedNode, database
from veil.base.settings.groups import BackupSettings

pytestmark = pytest.mark.looptime
WAITING = "waiting for its turn"


@pytest.mark.parametrize("at_once", [1, 5])
async def test_the_setting_says_how_many_run(tmp_path: Path, at_once: int) -> None:
    async with SharedNode(tmp_path, BackupSettings(at_once=at_once)) as node:
        await node.start(*(users := [database(f"tenant{n}", "slow") for n in range(6)]))
        orders = [await node.order("copy", user) for user in users]
        await asyncio.sleep(1)
        assert [await node.step(order) for order in orders] == ["copying"] * at_once + [WAITING] * (6 - at_once)


@pytest.mark.parametrize(("at_once", "meanwhile"), [(2, WAITING), (3, "copying")])
async def test_a_copy_gives_way_to_a_restore_of_its_namespace_that_lacks_a_slot(
    tmp_path: Path, at_once: int, meanwhile: str
) -> None:
    async with SharedNode(tmp_path, BackupSettings(at_once=at_once)) as node:
        await node.start(large := database("shop", "slow"), other := database("other", "slow"), db := database("shop", "db"))
        orders = [await node.order("copy", large), await node.order("copy", other)]
        await asyncio.sleep(1)
        orders.append(await node.order("restore", db))
        await asyncio.sleep(TRANSFER_S / 2)
        assert [await node.step(order) for order in orders] == [meanwhile, "copying", "fetching the backup"]
        await asyncio.sleep(TRANSFER_S)
        assert [await node.step(order) for order in orders] == ["copying", "copying", "done"]
