"""On a node with a share, nothing that the agent says or does about a guest follows the owner's load."""

import asyncio
from collections import defaultdict
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest

from tests.unit.host.agent.host import Host
from tests.unit.host.agent.machine.disk_users import MB, asking, mounting, writing
from veil.base.types import NOTHING, Figures
from veil.host.agent.machine import evictions
from veil.host.agent.machine.disk_account import AFTER_NOTICE_S
from veil.host.agent.machine.pressure import Headroom
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.images.reference import full_name
from veil.host.runtime.ports import Stats

pytestmark = pytest.mark.looptime

SHARE = replace(NOTHING, disk_bytes=1024 * MB)
OWN = 1 << 200
"""The numbers from here on are in the owner's namespace."""


@pytest.fixture(autouse=True)
def no_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Virtual time does not stand still while a thread works."""

    async def at_once(function: Any, *arguments: Any, **named: Any) -> Any:
        return function(*arguments, **named)

    monkeypatch.setattr(asyncio, "to_thread", at_once)
    monkeypatch.setattr("veil.host.agent.agent.TEND_S", 1000.0)


def any_instance(host: Host, number: int, dice: Random, images: str) -> DesiredInstance:
    instance = writing(host, number, dice.choice([1, 50, 500]) * MB, restartPolicy=dice.choice(["Always", "Never"]))
    policy = "Never" if dice.random() < 0.2 else "IfNotPresent"
    instance.spec["containers"][0].update(image=f"{dice.choice('xy' if policy == 'Never' else images)}:1", imagePullPolicy=policy)
    host.machine.usage[host.id(number)] = Stats(cpu_seconds=0, memory_bytes=dice.randrange(99) * MB, pids=dice.randrange(200))
    return replace(asking(instance, dice.choice([0, 0, 100]) * MB), own=number >= OWN)


async def seen_by_guests(directory: Path, share: Figures | None, seed: int, owners_seed: int) -> tuple[list[object], set[str]]:
    """Returns what guests and their registries get, step by step, and the messages of all evictions."""
    host, guests_dice, dice = Host(directory / str(owners_seed) / "logs"), Random(seed), Random(owners_seed)
    host.share, free, guests, seen = share, dict[str, int](), dict[int, DesiredInstance](), list[object]()
    host.machine.unpacked_bytes = {full_name(f"{name}:1"): 300 * MB for name in "abcdxy"}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(evictions, "read_machine", lambda disk: Headroom(disk=disk, pids_max=1000, **free))
        await host.agent.start()
        await asyncio.sleep(3)
        for step in range(1, 13):
            guests[guests_dice.randrange(5)] = any_instance(host, step, guests_dice, "abcd")
            owners = [any_instance(host, OWN + 10 * step + number, dice, "xy") for number in range(dice.randrange(3))]
            host.machine.disk_used_bytes = dice.choice([10, 90, 99, 100]) << 30
            free.update(memory_free_bytes=dice.choice([MB, 999 * MB]), pids=dice.choice([100, 990]))
            host.want(*guests.values(), *owners)
            await asyncio.sleep(30.25)  # no step meets the end of a timer, where rounding would decide
            histories = defaultdict(list)
            for key, status in host.heard:
                histories[key].append((status.phase, status.reason, status.message, status.ready))
            seen += [(histories[guest.key], guest.key in host.agent.given_up) for guest in guests.values()]
            seen += [host.agent.guest_disk_use, host.machine.images.keys() - {"x:1", "y:1"}]
        await host.agent.close()
    return seen, {status.message for _, status in host.heard if status.reason == "Evicted"}


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("share", [SHARE, None], ids=["share", "whatever is free"])
async def test_only_with_a_share_the_same_guests_fare_alike_under_any_two_loads(tmp_path: Path, share: Figures | None) -> None:
    evicted = ""
    for seed in range(6 if share else 1):
        first, messages = await seen_by_guests(tmp_path, share, seed, 100 + seed)
        second, more = await seen_by_guests(tmp_path, share, seed, 200 + seed)
        assert (first == second) == (share is not None), f"seed {seed}"
        evicted += str(messages | more)
    for cause in ("node's disk", "memory", "process ids", "lends is nearly full", "images", "ephemeral-storage") if share else ():
        assert cause in evicted, "the histories have every kind of eviction"


async def test_a_smaller_share_evicts_only_after_the_time_of_a_notice(host: Host) -> None:
    host.share = SHARE
    await host.restart_agent()
    host.want(writing(host, 1, 600 * MB), asking(writing(host, 2, 20 * MB), 30 * MB))
    await asyncio.sleep(25)
    assert (host.agent.guest_disk_use.unpromised_bytes // MB, host.agent.disk_within_requests_bytes // MB) == (600, 20)
    host.share = replace(SHARE, disk_bytes=512 * MB)
    await asyncio.sleep(AFTER_NOTICE_S - 10)
    assert (len(host.running()), host.agent.guest_disk_use.is_short) == (2, True)
    assert host.agent.crowding_bytes()[host.key(1)] // MB == 600
    await asyncio.sleep(30)
    assert (host.running(), host.agent.guest_disk_use.is_short) == ({host.id(2)}, False)


async def test_a_claim_counts_as_kept_once_its_guest_has_left(host: Host, tmp_path: Path) -> None:
    host.share = SHARE
    await host.restart_agent()
    host.want(mounting(host.instance(), {"name": "data", "claim": {"size": "8Mi"}}))
    await host.until(lambda: bool(host.running()))
    (directory,) = (tmp_path / "claims").glob("*/data-0")
    (directory / "rows").write_bytes(bytes(2 * MB))
    await asyncio.sleep(11)
    assert (host.agent.guest_disk_use.unpromised_bytes // MB, host.agent.guest_disk_use.kept_bytes) == (0, {})
    host.want()
    await asyncio.sleep(11)
    assert host.agent.guest_disk_use[:2] == (2 * MB, {host.key().object_id: 2 * MB})
