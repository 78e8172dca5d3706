"""The guests' file system and the claims on it, without containers: sizes, trimming, crashes and power cuts."""

import os
import shutil
import subprocess
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.clocks import HandClock
from tests.integration.agent.volumes.guests import shut_down
from tests.waiting import blocking_until
from veil.base.types import NOTHING
from veil.errors import Conflict
from veil.host.agent.volumes import guest_claims
from veil.host.agent.volumes.data_directories import KEPT_S, DataDirectories, KeptData
from veil.host.agent.volumes.guest_claims import GuestClaims
from veil.host.agent.volumes.guest_disk import FAILED, GuestDisk, check_size, is_lent
from veil.host.agent.volumes.made_claims import MadeClaims
from veil.host.runtime.machine import fixed_disk
from veil.host.runtime.machine.fixed_disk import JOURNAL_BYTES, MIB
from veil.host.runtime.machine.mounts import mount_tmpfs, mounts_below, unmount_below
from veil.host.runtime.machine.trees import sync_disk

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(os.geteuid() != 0 or shutil.which("mkfs.xfs") is None, reason="needs root and xfsprogs"),
]

ROWS = os.urandom(MIB)


class Crash(Exception):
    """The node dies here."""


class Lender:
    def __init__(self, directory: Path) -> None:
        self.directory, self.data = directory, directory / "claims/a1.b2/data"
        self.size_mib: int | None = None
        self.start()

    def start(self) -> None:
        self.guests = GuestDisk(
            self.directory, lambda: replace(NOTHING, disk_bytes=self.size_mib * MIB) if self.size_mib is not None else None
        )
        self.guests.unspent_bytes = 0
        self.claims, self.disk = GuestClaims(self.directory / "claims", self.guests), self.guests.disk
        self.guests.sync()

    def lend(self, size_mib: int | None) -> int:
        """Returns the MiB that it takes of the host then, besides the journal."""
        self.size_mib = size_mib
        self.guests.sync()
        return (self.disk.occupied_bytes() - JOURNAL_BYTES) // MIB

    async def use_claim(self) -> None:
        await self.claims.hold("guest", [self.data], as_guest=self.guests.is_wanted)
        self.claims.release("guest")

    def cut_power(self) -> None:
        shut_down(self.disk)
        unmount_below(self.disk.point)
        self.disk.point.rmdir()  # a container that starts beside the test has a copy of the mount, which would keep it alive
        attached = ["losetup", "--associated", str(self.disk.file)]
        blocking_until(lambda: not subprocess.check_output(attached), 30, what="its loop device is free")
        self.start()

    def has_rows(self) -> bool:
        return (self.data / "rows").read_bytes() == ROWS


@pytest.fixture
async def lender(tmp_path: Path) -> AsyncIterator[Lender]:
    made = Lender(tmp_path)
    made.lend(1024)
    await made.use_claim()
    MadeClaims(tmp_path / "claims").provide(made.data)
    (made.data / "rows").write_bytes(ROWS)
    sync_disk(made.data)
    yield made
    made.disk.remove()


def crash_after(patch: pytest.MonkeyPatch, module: Any, names: str, step: int) -> None:
    steps = count()

    def counted(function: Callable[..., object]) -> Callable[..., None]:
        def call(*arguments: Any, **named: Any) -> None:
            function(*arguments, **named)
            if next(steps) == step:
                raise Crash

        return call

    for name in names.split():
        patch.setattr(module, name, counted(getattr(module, name)))


async def test_the_lender_gets_back_what_guests_neither_hold_nor_were_promised(lender: Lender) -> None:
    subprocess.run(["fallocate", "-l", "700M", lender.data / "large"], check=True)
    assert "comes back" in check_size(lender.directory, 512 * MIB)
    assert 764 < lender.lend(512) < 830
    os.truncate(lender.data / "large", 0)
    lender.guests.unspent_bytes = 600 * MIB
    assert 600 < lender.lend(512) < 670
    lender.guests.unspent_bytes = 0
    assert (lender.lend(512), check_size(lender.directory, 512 * MIB)) == (512, "")
    assert 450 < shutil.disk_usage(lender.data).free // MIB < 512
    (lender.data / "large").write_bytes(ROWS * 8)
    sync_disk(lender.data)
    assert lender.lend(512) == 512, "new data lies in blocks that were allocated"
    lender.cut_power()
    assert (lender.has_rows(), lender.lend(800)) == (True, 800)
    with pytest.raises(Conflict, match="no room"):
        check_size(lender.directory, 1 << 60)


async def test_lending_nothing_frees_the_file_once_it_is_empty(lender: Lender) -> None:
    assert (lender.lend(0), lender.has_rows()) == (512, True)
    shutil.rmtree(lender.data.parent.resolve())
    lender.lend(0)
    assert not lender.disk.file.exists()


async def test_it_stays_allocated(lender: Lender) -> None:
    subprocess.run(["fstrim", lender.disk.point], check=False, capture_output=True)
    assert lender.disk.occupied_bytes() >= 1024 * MIB + JOURNAL_BYTES
    subprocess.run(["fallocate", "--punch-hole", "-o", "1000M", "-l", "50M", lender.disk.file], check=True)
    assert lender.lend(1024) == 1024


@pytest.mark.parametrize("size_mib", [512, 1536])
async def test_a_power_cut_at_any_step_of_a_resize_loses_nothing(lender: Lender, size_mib: int) -> None:
    for step in count():
        with pytest.MonkeyPatch.context() as patch, suppress(Crash):
            crash_after(patch, fixed_disk, "_fallocate _allocate" if size_mib < 1024 else "_allocate _run", step)
            lender.lend(size_mib + step)
            break
        lender.cut_power()
        assert (lender.lend(size_mib + step), lender.guests.problem, lender.has_rows()) == (size_mib + step, "", True)
        assert lender.guests.used_bytes < 64 * MIB
        lender.lend(1024)
    assert step > 2


@pytest.mark.parametrize(("before", "after"), [(None, 1024), (1024, None)])
async def test_a_power_cut_at_any_step_of_a_move_loses_nothing(lender: Lender, before: int | None, after: int | None) -> None:
    for step in count():
        lender.lend(before)
        await lender.use_claim()
        lender.lend(after)
        with pytest.MonkeyPatch.context() as patch, suppress(Crash):
            crash_after(patch, guest_claims, "_copy sync_folder exchange", step)
            await lender.use_claim()
            break
        lender.cut_power()
        assert lender.has_rows()
        await lender.claims.sync()
        await lender.use_claim()
        assert (lender.has_rows(), is_lent(lender.data.parent)) == (True, after is not None)
        assert not (lender.directory / "claims" / guest_claims.MOVING).exists()
    assert step > 2


async def test_an_unmounted_claim_is_missing_and_only_its_deletion_removes_it(lender: Lender) -> None:
    root, clock = lender.directory / "claims", HandClock()

    async def a_week_without_a_name() -> None:
        for _ in range(2):
            DataDirectories(root, clock).sync(KeptData(homes=frozenset()))
            await lender.claims.sync()
            clock.time_s += KEPT_S + 1

    unmount_below(lender.directory)
    await a_week_without_a_name()
    assert MadeClaims(root).is_missing(lender.data)
    lender.start()
    assert lender.has_rows()
    await a_week_without_a_name()
    lender.lend(None)
    assert not [*root.glob("a1*"), *lender.directory.glob("share*")]


@pytest.mark.parametrize("restarts", [False, True])
async def test_after_an_io_error_it_comes_back_once_no_program_has_it_open(lender: Lender, restarts: bool) -> None:
    with (lender.data / "rows").open():
        shut_down(lender.disk)
        (lender.start if restarts else lender.guests.sync)()
        await lender.claims.sync()
        assert (lender.guests.problem, MadeClaims(lender.directory / "claims").is_missing(lender.data)) == (FAILED, True)
    blocking_until(lambda: lender.lend(1024) and not lender.guests.problem, 30, what="it is mounted again")
    assert (lender.has_rows(), lender.guests.has_failed) == (True, False)


async def test_after_an_io_error_a_reset_can_unmount_it(lender: Lender) -> None:
    shut_down(lender.disk)
    lender.disk.unmount()
    assert not mounts_below(lender.directory)


async def test_a_lost_file_system_gives_no_empty_claim(lender: Lender) -> None:
    lender.disk.remove()
    lender.start()
    await lender.claims.sync()
    await lender.use_claim()
    assert (MadeClaims(lender.directory / "claims").is_missing(lender.data), os.path.lexists(lender.data.parent)) == (True, False)


def test_without_room_guests_wait_and_without_its_program_limits_are_soft(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lender = Lender(tmp_path)
    mount_tmpfs(tmp_path, MIB)
    lender.lend(512)
    unmount_below(tmp_path)
    assert (lender.guests.is_wanted, "no room" in lender.guests.problem) == (True, True)
    monkeypatch.setattr(fixed_disk, "search_path", lambda: str(tmp_path))
    lender.lend(600)
    assert (lender.guests.is_wanted, lender.guests.obstacle, os.listdir(tmp_path)) == (False, "mkfs.xfs is not installed", [])
