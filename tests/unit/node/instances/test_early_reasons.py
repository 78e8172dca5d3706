"""A coordinator can read a workload before its home node does, and says only once why a replica waits."""

import pytest

from tests.unit.node.world import HELLO, World
from veil.base.types import Generation
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances import reports


@pytest.mark.parametrize(("kept", "shown"), [(2, ["EpochMissing"]), (1, [])])
async def test_a_reason_is_shown_when_its_workload_arrives(monkeypatch: pytest.MonkeyPatch, kept: int, shown: list[str]) -> None:
    monkeypatch.setattr(reports, "EARLY_MAX", kept)
    world = await World().start()
    for generation, reason in ((1, "Placing"), (1, "EpochMissing"), (9, "NoNodeFits")):
        world.reports.report(HELLO, Generation(generation), 0, InstanceStatus(phase="Pending", reason=reason), None)
    world.reports.refresh_workloads()
    await world.workload()
    await world.reader.sync()
    world.reports.refresh_workloads()
    assert [one["status"]["reason"] for one in world.store.list("Instance")] == shown
