"""A whole node withholds its secret reserve from every namespace but its operator's."""

from pathlib import Path

import pytest

from tests.unit.node.world import HELLO
from tests.unit.secrecy.access.whole_node import whole_node


@pytest.mark.parametrize("percent", [0, 20])
async def test_only_the_operators_workloads_may_use_the_reserve(tmp_path: Path, percent: int) -> None:
    async with whole_node(tmp_path, secret_reserve_percent=percent) as whole:
        local = whole.node.replicas.placement.local
        withheld = local.traits.withheld(HELLO)
        assert (withheld is not None and withheld.memory_bytes > 0) == bool(percent)
        whole.world.transfer(next(row.operator for row in local.view.nodes() if row.peer == local.peer))
        assert local.traits.withheld(HELLO) is None
