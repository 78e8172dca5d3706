"""The file of a first sync: what a restart finds in it, whatever became of it."""

from pathlib import Path

import pytest

from veil.base.types import Address
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.events.unproven import Unproven
from veil.cluster.chain.ports import EMPTY_HEAD, RegistryHead

REGISTRY, OTHER = Address("0x" + "11" * 20), Address("0x" + "22" * 20)
LOGS = [RawLog(block, bytes(32), 7, (bytes(32),) * 4, b"\0\xff" * block) for block in range(1, 7)]


def kept(path: Path) -> None:
    """Three ranges, the second without a log."""
    first = Unproven(path, REGISTRY)
    for count, last in ((2, 10), (2, 20), (6, 30)):
        first.keep(0, EMPTY_HEAD, LOGS[:count], last)


def test_a_restart_finds_what_was_kept_and_goes_on(tmp_path: Path) -> None:
    path = tmp_path / "unproven"
    kept(path)
    second = Unproven(path, REGISTRY)
    assert second.recall(0, EMPTY_HEAD) == (LOGS, 30)
    second.keep(0, EMPTY_HEAD, [*LOGS, LOGS[0]], 40)
    assert Unproven(path, REGISTRY).recall(0, EMPTY_HEAD) == ([*LOGS, LOGS[0]], 40)
    second.forget()
    assert not path.exists()
    assert Unproven(path, REGISTRY).recall(0, EMPTY_HEAD) == ([], 0)


@pytest.mark.parametrize(
    ("registry", "tip", "head"), [(OTHER, 0, EMPTY_HEAD), (REGISTRY, 5, EMPTY_HEAD), (REGISTRY, 0, RegistryHead(1, bytes(24)))]
)
def test_what_follows_something_else_is_not_used(registry: Address, tip: int, head: RegistryHead, tmp_path: Path) -> None:
    kept(tmp_path / "unproven")
    assert Unproven(tmp_path / "unproven", registry).recall(tip, head) == ([], tip)


@pytest.mark.long(in_ci=True)
def test_a_file_that_is_cut_off_is_good_up_to_there(tmp_path: Path) -> None:
    path = tmp_path / "unproven"
    kept(path)
    whole = path.read_bytes()
    ends = [index + 1 for index, byte in enumerate(whole) if byte == ord("\n")]
    for size in range(len(whole)):
        path.write_bytes(whole[:size])
        found, last = Unproven(path, REGISTRY).recall(0, EMPTY_HEAD)
        lines = sum(end - 1 <= size for end in ends)
        assert (len(found), last) == [(0, 0), (0, 0), (2, 10), (2, 20), (6, 30)][lines]


def test_a_disk_that_cannot_be_written_stops_nothing(tmp_path: Path) -> None:
    kept(tmp_path / "missing" / "unproven")
    (tmp_path / "unproven").mkdir()
    unproven = Unproven(tmp_path / "unproven", REGISTRY)
    assert unproven.recall(3, EMPTY_HEAD) == ([], 3)
    unproven.keep(3, EMPTY_HEAD, LOGS, 9)
    unproven.forget()
