"""Guests in real containers find their volumes as a kubelet makes them."""

import shutil
from dataclasses import replace

import pytest

from tests.integration.agent.containerd_machine import Machine
from tests.integration.agent.guests import lend, run, shell, with_volumes

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(shutil.which("mkfs.xfs") is None, reason="no mkfs.xfs: apt-get install xfsprogs"),
]


@pytest.mark.parametrize("group", [1001, 1000680000])
async def test_a_version_that_is_not_root_writes_the_data_of_one_that_was(machine: Machine, group: int) -> None:
    await lend(machine, 512)
    await run(machine, first := with_volumes(1, podRules={}))
    await shell(machine, first, "umask 077; mkdir /data/db; echo old > /data/db/rows")
    await run(machine)
    security = {"runAsUser": 1001, "runAsGroup": 7, "fsGroup": group, "fsGroupChangePolicy": "OnRootMismatch"}
    await run(machine, second := replace(first, spec={**first.spec, "securityContext": security}))
    assert machine.runtime.has_user_namespaces
    assert await shell(machine, second, "echo new >> /data/db/rows; cat /data/db/rows") == "old\nnew"
    modes = await shell(machine, second, "stat -c %u:%g:%a /data /part /scratch /data/db /data/db/rows")
    assert modes.split() == [f"0:{group}:{mode}" for mode in (2777, 2777, 2777, 2770, 660)]
    new = "/data/db/new /part/new /scratch/new"
    assert (await shell(machine, second, f"touch {new}; stat -c %g {new}")).split() == [str(group)] * 3
