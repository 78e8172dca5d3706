"""A claim's directory is made once. While it is missing its program waits."""

import asyncio
import shutil
from pathlib import Path

import pytest

from tests.doubles.clocks import HandClock
from tests.unit.host.agent.host import Host
from tests.unit.host.agent.volumes.database import db
from veil.errors import NotFound
from veil.host.agent.backoff import REFUSED_MAX_S
from veil.host.agent.volumes.data_directories import KEPT_S, DataDirectories, KeptData
from veil.host.agent.volumes.made_claims import DISK_MARK, NO_DIRECTORY, NO_DISK, MadeClaims


@pytest.mark.looptime
@pytest.mark.parametrize("recorded", ["when made", "at the update", "never"])
async def test_a_program_waits_for_a_late_disk(host: Host, tmp_path: Path, recorded: str) -> None:
    await host.restart_agent()  # in virtual time
    host.want(db(host))
    await host.until(lambda: bool(host.running()))
    claims = tmp_path / "claims"
    if recorded != "when made":  # as 0.7.0 leaves it
        shutil.rmtree(tmp_path / "claims-made")
        (claims / DISK_MARK).unlink()
    if recorded == "at the update":
        await host.restart_agent()
    await host.agent.close()
    if recorded != "never":
        host.journal.restarts.rows.clear()
    host.machine.reboot()
    disk = claims.rename(tmp_path / "disk")
    claims.mkdir()
    await host.restart_agent()
    host.want(db(host))
    await host.until(lambda: host.status().reason == "VolumeUnavailable", 30)
    await asyncio.sleep(40)
    assert (host.status().message, host.running(), list(claims.iterdir())) == (f"volume data: {NO_DISK}", set(), [])
    assert not host.agent.given_up
    disk.rename(claims)
    await host.until(lambda: bool(host.running()), 2 * REFUSED_MAX_S)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    MadeClaims(tmp_path / "claims").provide(tmp_path / "claims/a/data")
    return tmp_path / "claims"


def test_no_new_claim_is_made_until_the_disk_is_back_or_given_up(root: Path) -> None:
    shutil.rmtree(root)
    root.mkdir()
    made = MadeClaims(root)
    DataDirectories(root, HandClock()).sync(KeptData(homes=frozenset()))
    with pytest.raises(NotFound, match=NO_DISK):
        made.provide(root / "b/data")
    (root / DISK_MARK).touch()
    made.provide(root / "b/data")
    with pytest.raises(NotFound, match=NO_DIRECTORY):
        made.provide(root / "a/data")
    (root / "a/data").mkdir(parents=True)
    made.provide(root / "a/data")


def test_a_record_lasts_as_long_as_its_claim(root: Path) -> None:
    clock, made = HandClock(), MadeClaims(root)
    directories = DataDirectories(root, clock)
    made.provide(root / "a/expired")
    made.provide(root / "b/data")
    (root / "a/data").rmdir()
    for _ in range(2):
        directories.sync(KeptData(homes=frozenset("a"), expired=frozenset({"a/expired"})))
        clock.time_s += KEPT_S
    assert not list(root.glob("*/*"))
    assert [made.is_missing(root / path) for path in ("a/data", "a/expired", "b/data")] == [True, False, False]
