"""Whom a node accepts on a machine that confines containers less, and what it shows of missing limits."""

from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from tests.doubles.clocks import HandClock
from veil.base.settings.node import NodeSettings
from veil.base.types import Figures, ObjectId
from veil.host.agent.plan.runtime_classes import RUNC_ALONE
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.node.conditions.limits import NAMED_MAX, LimitReadings
from veil.node.parts import machine_hosting
from veil.node.parts.machine_hosting import MachineHosting

OWN, STRANGERS = ObjectId(b"o" * 32), ObjectId(b"s" * 32)
CLASSES = (("runc", ""), ("gvisor", "/usr/bin/runsc"))


def hosting_in(directory: Path, runtime: Mock, **changed: Any) -> MachineHosting:
    socket = directory / "none.sock"
    settings = NodeSettings(directory=directory, name="n1", rpc_urls=(), contract="", containerd_socket=socket, **changed)
    local = MagicMock(settings=settings, clock=HandClock(), classes=RUNC_ALONE)
    return MachineHosting(local, runtime, Mock(viewpoint=Mock(owns=OWN.__eq__)), Mock(), Mock())


@pytest.mark.parametrize(
    ("user_namespaces", "changed", "accepts"),
    [
        (False, {}, True),
        (False, {"strangers_as_root": "yes"}, True),
        (False, {"strangers_as_root": "no"}, False),
        (True, {"strangers_as_root": "no"}, True),
        (False, {"strangers_as_root": "no", "runtimes": CLASSES}, False),
        (False, {"strangers_as_root": "no", "runtimes": CLASSES, "runtime_least": "gvisor"}, True),
    ],
)
def test_the_operator_decides_on_strangers_as_root(
    tmp_path: Path, user_namespaces: bool, changed: dict[str, Any], accepts: bool
) -> None:
    hosting = hosting_in(tmp_path, Mock(ContainerdRuntime, has_user_namespaces=user_namespaces), **changed)
    assert (hosting.accepts(OWN), hosting.accepts(STRANGERS)) == (True, accepts)


async def test_missing_limits_are_a_condition_while_they_are_missing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    hosting = hosting_in(tmp_path, Mock(ContainerdRuntime, missing_limits=AsyncMock(side_effect=[{"a": ["CPU"]}, {}])))
    monkeypatch.setattr(machine_hosting, "leave_room", AsyncMock(side_effect=[["memory", "swap"], []]))
    monkeypatch.setattr(hosting.services, "keep_limits", Mock(side_effect=[["processes"], []]))
    condition = next(one for one in hosting.conditions() if one.kind == "LimitsEnforced")
    read = next(one.work for one in hosting.loops() if one.name == "own memory")
    assert (await condition.examine())[0] == (True, "NotRead", "")
    await read()
    said = "all containers together: memory, swap; the process that serves instances: processes; container a: CPU"
    assert (await condition.examine())[0] == (False, "LimitMissing", said)
    await read()
    assert (await condition.examine())[0] == (True, "ReadBack", "")


def test_many_missing_limits_make_one_short_warning(caplog: pytest.LogCaptureFixture) -> None:
    readings = LimitReadings()
    for _ in range(2):
        readings.note({f"container {number}": ["memory"] for number in range(NAMED_MAX + 3)})
    (warning,) = caplog.messages
    assert (warning.count("memory"), warning.endswith("and 3 more")) == (NAMED_MAX, True)


async def test_the_limits_are_set_again_when_the_share_changes_or_a_notice_ends(tmp_path: Path) -> None:
    runtime = Mock(ContainerdRuntime, limit=AsyncMock(return_value=[]), weight=Mock())
    hosting, share = hosting_in(tmp_path, runtime), Figures(cpu_milli=300, memory_bytes=1 << 28, disk_bytes=0, gpu_count=0)
    follow = next(loop.work for loop in hosting.loops() if loop.name == "limits of the share")
    for lent, notices in ((share, ["guest"]), (share, []), (share, []), (None, [])):
        hosting._local.lending.share, hosting._guest_book.notices = lent, notices
        await follow()
    calls = [(call.args[1] and call.args[1].memory_bytes, call.kwargs["notice"]) for call in runtime.limit.await_args_list]
    assert calls == [(1 << 28, True), (1 << 28, False), (None, False)]


def test_guests_are_offered_no_more_than_the_settings_give_the_node(tmp_path: Path) -> None:
    hosting = hosting_in(tmp_path, Mock(ContainerdRuntime), capacity_share=0.1)
    size = hosting.capacity.total()
    hosting._local.lending.share = size + size
    assert (hosting.lent().size.cpu_milli, hosting.lent().size.memory_bytes) == (size.cpu_milli, size.memory_bytes)
