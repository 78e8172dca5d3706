"""When a node works."""

import time
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import MagicMock, Mock

import pytest

from tests.unit.node.conditions.table import health_of, verdict
from veil.base.settings.loading import load_settings
from veil.errors import ConfigInvalid
from veil.host.lending.hours import is_within

NEEDED = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:1", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}
DAY_S = 1_767_225_600
"""2026-01-01 00:00 UTC."""


@pytest.fixture(autouse=True)
def _berlin(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """An hour ahead of UTC, in summer two."""
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


def hours(text: str) -> tuple[tuple[int, int], ...]:
    return load_settings(Path("/nowhere"), {**NEEDED, "VEIL_HOURS": text}).hours


@pytest.mark.parametrize(
    ("text", "open_at"),
    [
        ("", range(24)),
        ("22:00-06:00", [0, 1, 2, 3, 4, 5, 22, 23]),
        ("9:00-11:00, 18:00-24:00", [9, 10, 18, 19, 20, 21, 22, 23]),
        ("00:00-24:00", range(24)),
        ("00:00-01:00", [0]),
    ],
)
def test_the_machines_own_hours_count(text: str, open_at: list[int]) -> None:
    found = hours(text)
    for day_s, ahead in ((DAY_S, 1), (DAY_S + 180 * 86400, 2)):
        assert [hour for hour in range(24) if is_within(found, day_s + 3600 * (hour - ahead))] == list(open_at)
        assert [hour for hour in range(24) if is_within(found, day_s + 3600 * (hour - ahead) + 3599)] == list(open_at)


@pytest.mark.parametrize(
    "text", ["22", "22:00", "22:00-22:00", "25:00-06:00", "24:30-06:00", "22:60-06:00", "10pm-6am", "1:00-2:00-3:00"]
)
def test_what_is_no_span_is_refused_with_an_example(text: str) -> None:
    with pytest.raises(ConfigInvalid, match=r"VEIL_HOURS: .* such as 22:00-06:00"):
        hours(text)


async def test_outside_its_hours_a_node_is_well_and_says_so() -> None:
    for off_duty in (False, True):
        found = await verdict("OnDuty", health_of(replicas=MagicMock(hosting=MagicMock(capacity=Mock(off_duty=off_duty)))))
        assert (found.is_ok, found.reason) == (True, "OutsideHours" if off_duty else "InHours")
