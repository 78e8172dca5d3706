"""A node shows its operator, and no guest, what other organisations can know of it."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from unittest.mock import Mock, patch

import pytest

from tests.doubles.disk_key import DISK_KEY
from tests.unit.node.world import HELLO
from tests.unit.secrecy.access.whole_node import OWNER, whole_node
from veil.api.access.read_only_accounts import ReadOnlyAccount, as_seen
from veil.api.ports import Caller
from veil.errors import StorageUnavailable
from veil.model.store.journal import Journal
from veil.model.store.journal.counters import Counters
from veil.node.free_room.exposure import ALL_BITS, KNOWN_BITS, OTHERS, SAVE_S, Exposure, known_bits


@pytest.fixture
def counters(tmp_path: Path) -> Iterator[Counters]:
    with closing(Journal(tmp_path / "journal.db", DISK_KEY)) as journal:
        yield journal.counters


def rows(exposure: Exposure) -> list[tuple[int, float]]:
    return [(one["rounds"], one["knownBits"]) for one in exposure.facts()["exposure"]["organisations"]]


def test_estimates_round_against_the_node() -> None:
    assert known_bits(0, 0) == 0
    assert known_bits(2, 0) < known_bits(3, 0) == known_bits(24, 0)
    assert known_bits(10**6, 4) == ALL_BITS > known_bits(10**6, 19) == KNOWN_BITS[10][-1]


def test_the_estimates_are_those_of_the_manual() -> None:
    page = (Path(__file__).parents[4] / "docs/concepts/privacy.md").read_text()
    for percent in KNOWN_BITS:
        assert f"| {f'up to {percent} %' if percent else 'none'} | {known_bits(8, percent)} | {known_bits(24, percent)} |" in page


@pytest.mark.parametrize("before", [0, 10])
def test_counts_outlive_a_restart_and_a_later_reserve_takes_nothing_back(counters: Counters, before: int) -> None:
    clock = Mock(monotonic_s=lambda: 0)
    first = Exposure(counters, clock, before, lambda _: {"a"})
    for _ in range(30):
        first.count_round(HELLO, with_reserve=bool(before))
    assert rows(first) == rows(Exposure(counters, clock, 10, lambda _: set())) == [(30, KNOWN_BITS[before][-1])]


def test_counts_wait_for_their_time_and_for_a_full_disk(counters: Counters) -> None:
    clock = Mock(monotonic_s=lambda: 0)
    exposure = Exposure(counters, clock, 0, lambda _: {"a"})
    exposure.count_round(HELLO, with_reserve=False)
    with patch.object(counters, "reserve", side_effect=StorageUnavailable("full")):
        assert rows(exposure) == []
    assert rows(exposure) == []
    for now_s in (SAVE_S, 2 * SAVE_S):
        clock.monotonic_s = Mock(return_value=now_s)
        assert rows(exposure) == [(1, known_bits(1, 0))]


async def test_a_whole_node_counts_by_organisation_and_shows_no_guest(tmp_path: Path) -> None:
    async with whole_node(tmp_path, secret_reserve_percent=10) as whole:
        local, member = whole.node.replicas.placement.local, whole.peers["member"].account
        own = next(row.operator for row in local.view.nodes() if row.peer == local.peer)
        for owner in (own, *[member] * 30, whole.peers["stranger"].account):
            whole.world.transfer(owner)
            local.traits.answered(HELLO)
        with patch.object(whole.node.health.conditions, "_conditions", []):
            await whole.node.health.conditions.sync()
        node = whole.node.state.store.get("Node", "", "here")
    assert as_seen(Caller(name="operator"), node)["status"]["exposure"]["organisations"] == [
        {"organisation": member, "rounds": 30, "knownBits": known_bits(30, 10)},
        {"organisation": OTHERS, "rounds": 1, "knownBits": known_bits(1, 10)},
    ]
    assert "exposure" not in as_seen(ReadOnlyAccount(name="guest", account=OWNER), node)["status"]
