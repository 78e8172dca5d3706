"""A node draws its secret reserve once, and keeps it whatever changes."""

import shutil
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from veil.base.types import Figures, Secret
from veil.cli.node_backup.contents import FileFate, fates_in
from veil.errors import ConfigInvalid
from veil.node.free_room.secret_reserve import FILE, NO_RESERVE, SecretReserve, draw, load_reserve

KEY = Secret(bytes(32))
SIZE = Figures(cpu_milli=16_000, memory_bytes=62_500 << 20, disk_bytes=62_500 << 20, gpu_count=80)
LARGER = replace(SIZE, cpu_milli=64_000, memory_bytes=256 << 30)


def started(directory: Path, percent: int = 10, size: Figures = SIZE) -> SecretReserve:
    return load_reserve(directory, KEY, percent, lambda: size)


def test_without_the_setting_nothing_is_drawn_or_written(tmp_path: Path) -> None:
    assert started(tmp_path, 0) == NO_RESERVE
    assert not list(tmp_path.iterdir())


def test_draws_are_uniform_and_independent_across_resources_and_settings() -> None:
    def halves(key: Secret) -> tuple[int, ...]:
        one, other = draw(key, 10, SIZE).amounts, draw(key, 20, SIZE).amounts
        assert one.gpu_count == 0
        return tuple(part // SIZE.memory_bytes for part in (20 * one.memory_bytes, 20 * one.disk_bytes, 10 * other.memory_bytes))

    counts = Counter(halves(Secret(number.to_bytes(32))) for number in range(800))
    assert len(counts) == 8
    assert all(70 < count < 130 for count in counts.values())


@pytest.mark.parametrize(("percent", "size"), [(10, SIZE), (10, LARGER), (20, SIZE), (0, SIZE)])
def test_it_follows_neither_setting_nor_size(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, percent: int, size: Figures
) -> None:
    first = started(tmp_path)
    assert started(tmp_path, percent, size) == first != NO_RESERVE
    assert ("stays as drawn with 10" in caplog.text) == (percent != 10)
    assert (tmp_path / FILE).stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("is_drawn", [True, False], ids=["onto a larger machine", "from before the draw"])
def test_the_files_that_a_backup_saves_restore_it(tmp_path: Path, is_drawn: bool) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    old.mkdir()
    for name in ("peer.key", "operator.key", "node.env"):
        (old / name).touch()
    started(old, 10 if is_drawn else 0)
    new.mkdir()
    for name, fate in fates_in(old):
        if fate is FileFate.SAVED:
            shutil.copy(old / name, new)
    size = LARGER if is_drawn else replace(SIZE, memory_bytes=SIZE.memory_bytes - 4096)
    assert started(new, size=size) == started(old)


@pytest.mark.parametrize(("good", "bad"), [("}}", ""), ("/1", "/2"), ('"gpu_count":0', '"gpu_count":-1')])
def test_a_damaged_file_is_refused_and_not_replaced(tmp_path: Path, good: str, bad: str) -> None:
    started(tmp_path)
    damaged = (tmp_path / FILE).read_text().replace(good, bad)
    (tmp_path / FILE).write_text(damaged)
    with pytest.raises(ConfigInvalid, match="is damaged"):
        started(tmp_path)
    assert (tmp_path / FILE).read_text() == damaged
