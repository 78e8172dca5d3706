"""A Kubernetes member lends its quota as a fixed share. The node is whole, and the test says what its namespace holds."""

import asyncio
import json
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock, PropertyMock, patch

import pytest

from tests.unit.node.world import FIGURES, HELLO
from tests.unit.secrecy.access.whole_node import whole_node
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Figures
from veil.cli.main import run
from veil.client.kubeconfig import KubeConfig
from veil.errors import RuntimeUnavailable
from veil.features.kubernetes_member.room.capacity import HeldCapacity
from veil.features.kubernetes_member.room.quotas import GivenQuota, QuotaLine, given_quota
from veil.features.kubernetes_member.room.survey import PlaceholderPod, PlaceholderState, RoomSurvey
from veil.host.lending.shares import WHOLE_QUOTA
from veil.host.lending.stored import write_terms
from veil.host.lending.terms import Terms
from veil.model.wire.codec import encode
from veil.node.lending.capability import LendingCapability
from veil.node.parts.assembly import NodeParts
from veil.secrecy.placement.rules.rooms import Rooms

pytestmark = pytest.mark.long(in_ci=True)

GIB = 1 << 30


class Member:
    def __init__(self, node: NodeParts, capsys: pytest.CaptureFixture[str]) -> None:
        self.node = node
        self.hosting = node.replicas.hosting
        self.rooms = Rooms(node.replicas.placement.local, self.hosting.capacity)
        self._capsys = capsys

    def has(self, *, quota_cores: int, held_cores: tuple[int, ...] = ()) -> None:
        """Sets the quota, and what placeholders hold on each machine. Each core comes with 1 GiB of memory and of disk."""
        lines = tuple(
            QuotaLine(
                field=field,
                hard=getattr(cores(quota_cores), field),
                room=getattr(cores(quota_cores), field),
                counts_instances=True,
                counts_placeholders=False,
            )
            for field in ("cpu_milli", "memory_bytes", "disk_bytes")
        )
        placeholders = tuple(
            PlaceholderPod(name="", uid="", figures=cores(held), machine=str(machine), state=PlaceholderState.HOLDS)
            for machine, held in enumerate(held_cores)
        )
        self.hosting.capacity._survey = RoomSurvey(quota=GivenQuota(lines), placeholders=placeholders, instances=())

    async def lend(self, options: str, code: int = 0) -> str:
        self._capsys.readouterr()
        ended = await asyncio.to_thread(run, ["lend", *options.split(), "--dir", str(self.node.local.settings.directory)])
        out, err = self._capsys.readouterr()
        assert ended == code, out + err
        return err if code else out


def cores(count: int) -> Figures:
    return replace(NOTHING, cpu_milli=1000 * count, memory_bytes=count * GIB, disk_bytes=count * GIB)


@pytest.fixture
async def member(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> AsyncIterator[Member]:
    write_terms(tmp_path, Terms(share=WHOLE_QUOTA))
    config = KubeConfig(server="https://kubernetes.invalid", namespace="veil")
    with patch("veil.features.kubernetes_member.hosting.account_config", lambda: config):
        async with whole_node(tmp_path, runtime="kubernetes") as whole:
            placement = whole.node.replicas.placement
            (binding,) = placement.bindings()
            placement._core.holdings._put(binding.key, replace(binding, resources=encode(FIGURES)))
            whole.node.replicas.hosting.capacity.release(binding.key)
            whole.node.state.follower.caught_up = True
            whole.node.replicas.hosting.capacity._closed = lambda: False
            await whole.node.listeners.api.listen_unix(tmp_path / "api.sock")
            yield Member(whole.node, capsys)


@pytest.mark.parametrize("held_cores", [(8,), (4, 4), (1,), ()], ids=str)
async def test_guests_get_the_same_answers_under_every_load(member: Member, held_cores: tuple[int, ...]) -> None:
    member.has(quota_cores=8, held_cores=held_cores)
    room = member.rooms.of_workload(HELLO)
    assert (room.total, room.free, room.closed) == (cores(8), cores(8), False)
    (binding,) = member.node.replicas.placement.bindings()
    assert not member.rooms.reserve(binding.key, cores(9), 60)
    assert member.rooms.reserve(binding.key, cores(6), 60)
    assert member.rooms.of_guests().free == cores(2)


async def test_a_node_that_is_out_of_touch_accepts_no_guest(member: Member) -> None:
    member.has(quota_cores=8, held_cores=(8,))
    with patch.object(HeldCapacity, "is_current", PropertyMock(return_value=False)):
        assert member.rooms.of_guests().closed


async def test_the_share_follows_the_quota_also_after_other_terms_have_changed(member: Member) -> None:
    member.has(quota_cores=8)
    report = json.loads(await member.lend("--notice 1m -o json"))
    assert report["share"] == {"cpu": "8", "memory": "8Gi", "disk": "8Gi", "gpus": "0"}
    assert not [warning for warning in report["warnings"] if "lend less" in warning]
    member.has(quota_cores=12)
    assert member.rooms.of_guests().total == cores(12)


async def test_the_owner_has_what_it_does_not_lend_also_on_several_machines(member: Member) -> None:
    member.has(quota_cores=8, held_cores=(4, 4))
    assert member.rooms.of_owner().free == NOTHING
    assert "cpu=4,memory=4Gi,disk=4Gi" in await member.lend("50%")
    assert member.rooms.of_owner().free == member.rooms.of_guests().free == cores(4)


async def test_the_chain_is_told_whether_there_is_a_share(member: Member) -> None:
    assert (member.hosting.offers.share, member.hosting.offers.ask_freely) == (True, True)
    await member.lend("whatever-is-free")
    assert (member.hosting.offers.share, member.hosting.offers.ask_freely, member.hosting.lent()) == (False, False, None)


@pytest.mark.parametrize(("quota_cores", "code", "said"), [(8, 1, "raise the chart's `quota`"), (0, 2, "has read no quota")])
async def test_a_share_has_to_fit_into_a_known_quota(member: Member, quota_cores: int, code: int, said: str) -> None:
    member.has(quota_cores=quota_cores)
    assert said in await member.lend("cpu=9", code)
    assert member.node.local.lending.share == WHOLE_QUOTA


def test_the_share_does_not_follow_other_pods_under_a_further_quota() -> None:
    quota = {"spec": {"hard": {"requests.cpu": "8", "requests.memory": "8Gi"}}}
    idle, busy = (given_quota([quota], others, KubernetesSettings()) for others in ([], [("", cores(3))]))
    assert idle.size == busy.size != busy.rest(NOTHING)


async def test_guests_get_notice_when_they_use_more_than_the_whole_quota(member: Member) -> None:
    (binding,) = member.node.replicas.placement.bindings()
    (lending,) = (part for part in member.node.capabilities if isinstance(part, LendingCapability))
    lending._reclaiming._used_bytes[binding.key] = 9 * GIB
    for quota_cores, has_notice in ((0, False), (16, False), (8, True)):  # a quota of nothing has not been read
        member.has(quota_cores=quota_cores)
        lending._reclaiming._decide([binding], 0)
        assert bool(member.node.state.guests.book.notices) == has_notice


async def test_a_share_needs_no_metrics_server(member: Member) -> None:
    member.hosting.meter.used = AsyncMock(side_effect=RuntimeUnavailable("no metrics server"))
    (lending,) = (part for part in member.node.capabilities if isinstance(part, LendingCapability))
    await next(loop for loop in lending.loops() if loop.name == "memory of guests").work()
    member.hosting.meter.used.assert_awaited_once()
