"""A restore that is cancelled leaves the data as it was, and one that has replaced the data never counts as cancelled."""

import asyncio
from pathlib import Path

import pytest

from tests.unit.features.backups.node.home import AT_OLD, NEW, OLD, BackupHome, copied, naming
from veil.errors import Conflict
from veil.features.backups.node.directories import is_empty, note_restore, was_replaced

pytestmark = pytest.mark.looptime


async def restoring(after_s: float) -> BackupHome:
    """The restore takes 100 seconds, and replaces the data after 50."""
    home = await copied()
    home.lasts_s["restore"] = 100
    await home.backups.restore("default", "files", "")
    await home.run(after_s)
    return home


def outcome(home: BackupHome) -> tuple[str, bool, bool]:
    order = home.status()["restore"]
    return order["phase"], order["cancelled"], bool(home.replaced)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(("after_s", "in_time"), [(0, True), (20, True), (70, False)])
async def test_it_is_cancelled_until_the_data_is_replaced(after_s: float, in_time: bool, restarts: bool) -> None:
    home = await restoring(after_s)
    if restarts:
        await home.backups.close()
        home.restart()
    await home.backups.cancel_restore("default", "files")
    await home.run(10)
    assert (home.steering() == AT_OLD) is in_time, "programs may start at once"
    await home.run(100)
    assert (outcome(home), home.steering()) == (("Failed", True, False) if in_time else ("Restored", False, True), AT_OLD)
    with pytest.raises(Conflict, match="is not being restored" if in_time else "too late"):
        await home.backups.cancel_restore("default", "files")


async def test_a_job_that_replaces_the_data_while_it_is_stopped_runs_to_its_end() -> None:
    home = await restoring(20)
    home.replaces_when_stopped = True
    await home.backups.cancel_restore("default", "files")
    await home.run(120)
    assert (outcome(home), home.done("restore")) == (("Restored", False, True), ["old", "old"])


@pytest.mark.parametrize("finds_a_node", [False, True])
async def test_claims_that_left_a_lost_node_belong_to_it_again(finds_a_node: bool) -> None:
    home, names = await copied("files", "index"), ("files", "index")
    naming(home, *names)
    home.dead.add(OLD)
    home.lasts_s["restore"] = 100
    await home.backups.restore("default", "files", "")
    await home.run(10)
    for name in names if finds_a_node else ():
        home.bind(name, NEW)
    await asyncio.sleep(10)
    with pytest.raises(Conflict, match="index is restored with files"):
        await home.backups.cancel_restore("default", "index")
    await home.backups.cancel_restore("default", "files")
    await home.run(10)
    assert (outcome(home), [home.steering(name) for name in names]) == (("Failed", True, False), [AT_OLD] * 2)


async def test_the_disk_says_whether_a_job_has_replaced_the_data(tmp_path: Path) -> None:
    data, job = tmp_path / "home" / "data", b"1" * 16
    assert (was_replaced(data, job), is_empty(data)) == (False, True)
    (data / "folder").mkdir(parents=True)
    note_restore(data, job)
    assert is_empty(data)
    (data / "folder" / "file").touch()
    assert (was_replaced(data, job), is_empty(data)) == (False, False)
    data.rename(tmp_path / "before")
    data.mkdir()
    note_restore(data, job)  # the node has restarted, and gets the order again
    assert (was_replaced(data, job), was_replaced(data, b"2" * 16)) == (True, False)
