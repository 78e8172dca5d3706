"""Copies in a folder: what comes back, and that no failure costs an older copy or the data."""

import asyncio
import contextlib
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from tests.integration.backups.claims import KEY, CopiedClaim, described, fails
from tests.waiting import until


@contextlib.contextmanager
def small_disk(path: Path) -> Iterator[None]:
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", path], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


async def running_backup(claim: CopiedClaim) -> tuple[asyncio.Task[object], psutil.Process]:
    """Returns a copy that would take minutes, and its restic, once that holds its lock."""
    (claim.data / "large").write_bytes(os.urandom(1 << 20))
    os.truncate(claim.data / "large", 1 << 40)
    task: asyncio.Task[object] = asyncio.create_task(claim.copy())
    await until(lambda: any(len(one.name) == 64 for one in (claim.written.path / "locks").iterdir()), 60, every_s=0.02)
    for one in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.Error):
            if one.cmdline()[:1] == ["/veil/restic"]:
                return task, one
    raise AssertionError("restic holds a lock and does not run")


async def test_all_comes_back_as_it_was_and_links_are_not_followed(claim: CopiedClaim) -> None:
    data = claim.data
    (claim.home / "outside").write_text("the operator's")
    (data / "link").symlink_to(claim.home / "outside")
    (data / "db").mkdir()
    (data / "db" / os.fsdecode(b"odd \xff\n*")).write_bytes(os.urandom(100_000))
    os.link(data / "posts", data / "db" / "same")
    os.mkfifo(data / "pipe")
    for path, owner, mode in ((data, 999, 0o700), (data / "db", 1 << 30, 0o2750), (data / "posts", 33, 0o400)):
        os.chown(path, owner, owner + 1)
        path.chmod(mode)
    before, seen = described(data), []
    made = await claim.copy(progress=lambda *figures: seen.append(figures))
    assert seen[-1] == (made.copy.size_bytes, made.copy.size_bytes) != (0, 0)
    shutil.rmtree(data.parent)
    restored = await claim.restore()
    assert (described(data), restored.copy, restored.files, restored.missing) == (before, made.copy, 3, ())
    assert os.listdir(claim.home / "node") == ["identity"]


async def test_so_many_are_kept_and_one_is_chosen(claim: CopiedClaim) -> None:
    assert await claim.copies() == ()
    with fails("NoCopy"):
        await claim.restore()
    made = []
    for day in ("monday", "tuesday", "wednesday"):
        (claim.data / "posts").write_text(day)
        made.append(await claim.copy(keep=2))
    assert await claim.copies() == (made[1].copy, made[2].copy) == made[2].kept
    await claim.restore(copy_id=made[1].copy.id[:8], old=claim.home / "old")
    assert [(one / "posts").read_text() for one in (claim.data, claim.home / "old")] == ["tuesday", "wednesday"]


async def test_copies_of_an_emptied_claim_leave_the_last_one_with_data(claim: CopiedClaim) -> None:
    full = await claim.copy(keep=1)
    (claim.data / "posts").unlink()
    empty = await claim.copy(keep=1)
    assert (await claim.copies(), empty.copy.size_bytes) == ((full.copy, empty.copy), 0)


async def test_restic_alone_restores_as_the_manual_says(claim: CopiedClaim) -> None:
    await claim.copy()
    manual = (Path(__file__).parents[3] / "docs/how-to/back-up-and-restore.md").read_text()
    script = manual.partition("## Restore by hand")[2].split("```")[1]
    path = f"{Path(shutil.which(claim.settings.restic) or '').parent}:{os.environ['PATH']}"
    variables = {"PATH": path, "HOME": str(claim.home), "KEY": KEY, "PLACE": str(claim.folder)}
    subprocess.run(["sh", "-ec", script], env=variables, cwd=claim.home, check=True, capture_output=True)
    assert (claim.home / "restored" / "data" / "posts").read_text() == "monday"


async def test_a_wrong_password_is_no_empty_repository(claim: CopiedClaim) -> None:
    claim.secret["RESTIC_PASSWORD"] = KEY + "!"
    for action in (claim.copy, claim.copies, claim.restore):
        with fails("WrongPassword"):
            await action()


async def test_a_folder_has_to_be_given_and_to_be_there(claim: CopiedClaim) -> None:
    for place in (claim.home, claim.folder / "shop"):
        claim.secret["RESTIC_REPOSITORY"] = str(place)
        with fails("RepositoryForbidden"):
            await claim.copy()
    claim.secret["RESTIC_REPOSITORY"] = str(claim.folder)
    (claim.written.path / "config").unlink()
    with fails("RepositoryDamaged", "config"):
        await claim.copy()
    claim.folder.rename(claim.home / "away")
    with fails("RepositoryUnreachable"):
        await claim.copies()
    claim.folder.mkdir()
    (claim.folder / "shop").symlink_to(claim.home / "away")
    with fails("RepositoryForbidden", "link"):
        await claim.copy()


async def test_damage_stops_the_forgetting_and_a_restore_names_what_is_lost(claim: CopiedClaim) -> None:
    (claim.data / "photo").write_bytes(os.urandom(200_000))
    first = await claim.copy()
    pack = max(claim.written.path.glob("data/*/*"), key=lambda one: one.stat().st_size)
    pack.write_bytes(pack.read_bytes()[:100_000] + bytes(16) + pack.read_bytes()[100_016:])
    with fails("RepositoryDamaged"):
        await claim.copy()
    assert await claim.copies() == (first.copy,)
    with fails("RestoreIncomplete", "photo"):
        await claim.restore()
    assert claim.is_untouched()


async def test_a_snapshot_that_cannot_be_read_is_not_passed_over(claim: CopiedClaim) -> None:
    claim.written.snapshot(claim.written.directory("data"))
    (snapshot,) = claim.written.path.glob("snapshots/*")
    snapshot.write_bytes(bytes(200))
    with fails("RepositoryDamaged"):
        await claim.copies()


async def test_unreadable_files_make_no_copy(claim: CopiedClaim) -> None:
    first = await claim.copy()
    handle = os.open(claim.data, os.O_RDONLY)
    for _ in range(18):  # root reads all but a path that is too long
        os.mkdir("d" * 250, dir_fd=handle)
        above, handle = handle, os.open("d" * 250, os.O_RDONLY, dir_fd=handle)
        os.close(above)
    os.close(handle)
    with fails("CopyIncomplete", "ddd"):
        await claim.copy()
    assert await claim.copies() == (first.copy,)


async def test_a_killed_child_leaves_no_copy_and_no_lock_in_the_way(claim: CopiedClaim) -> None:
    task, restic = await running_backup(claim)
    assert claim.repository.password not in " ".join([*restic.cmdline(), *restic.environ().values()])
    assert "CapPrm:\t0000000000000002" in Path(f"/proc/{restic.pid}/status").read_text()  # CAP_DAC_OVERRIDE alone
    restic.kill()
    with fails("BackupInterrupted"):
        await task
    assert await claim.copies() == ()
    (claim.data / "large").unlink()
    assert len((await claim.copy()).kept) == 1


async def test_restic_ends_with_its_caller_and_at_the_deadline(claim: CopiedClaim) -> None:
    task, restic = await running_backup(claim)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert not restic.is_running()
    claim.set(timeout_s=1)
    with fails("BackupTimedOut"):
        await claim.copy()


async def test_the_lock_of_a_burnt_node_delays_copies_and_no_restore(claim: CopiedClaim) -> None:
    claim.written.snapshot(claim.written.directory("data", claim.written.file("posts", b"monday")))
    lock = claim.written.lock(age_s=60)
    await claim.restore()
    with fails("RepositoryLocked"):
        await claim.copy()
    lock.unlink()
    lock = claim.written.lock(age_s=31 * 60)
    await claim.copy()
    assert not lock.exists()


async def test_a_full_repository_keeps_its_copies(claim: CopiedClaim) -> None:
    with small_disk(claim.folder):
        claim.new_repository()
        first = await claim.copy()
        (claim.data / "film").write_bytes(os.urandom(3 << 20))
        with fails("RepositoryFull"):
            await claim.copy()
        assert shutil.disk_usage(claim.folder).free > 1 << 20
        claim.set(free_mib=3)
        with fails("RepositoryFull", "3 MiB free"):
            await claim.copy()
        assert await claim.copies() == (first.copy,)


async def test_a_copy_that_does_not_fit_leaves_the_data(claim: CopiedClaim) -> None:
    claim.written.snapshot(claim.written.directory("data", claim.written.file("film", bytes(1 << 20), times=3)))
    with fails("CopyTooLarge", "3.0 MiB"):
        await claim.restore(size_bytes=1 << 20)
    assert claim.is_untouched()
    with small_disk(claim.data.parent), fails("NodeDiskFull"):
        await claim.restore()


@pytest.mark.parametrize("kind", ["sparse", "slightly over", "many small files", "many short holes"])
async def test_a_copy_that_a_restore_would_refuse_says_which_size_it_needs(claim: CopiedClaim, kind: str) -> None:
    if kind == "slightly over":
        (claim.data / "table").write_bytes(bytes(1 << 20))
    count, length = {"sparse": (1, 5 << 20), "many small files": (600, 1), "many short holes": (40, 1 << 16)}.get(kind, (0, 0))
    for number in range(count):
        (claim.data / str(number)).touch()
        os.truncate(claim.data / str(number), length)
    obstacle = (await claim.copy(size_bytes=1 << 20)).obstacle
    with fails("CopyTooLarge"):
        await claim.restore(size_bytes=1 << 20)
    said = re.search(r"raise the claim's size to (\d+)Mi", obstacle)
    assert said, obstacle
    await claim.restore(size_bytes=int(said[1]) << 20)


async def test_hard_links_count_once_against_the_size(claim: CopiedClaim) -> None:
    (claim.data / "film").write_bytes(bytes(900_000))
    for name in "abc":
        os.link(claim.data / "film", claim.data / name)
    assert (await claim.copy(size_bytes=1 << 20)).obstacle == ""
    await claim.restore(size_bytes=1 << 20)


async def test_a_link_comes_back_with_its_target_or_is_named(claim: CopiedClaim) -> None:
    latin = os.fsdecode(b"caf\xe9")
    (claim.data / latin).mkdir()
    links = [claim.data / "link", claim.data / latin / "inner"]
    for link in links:
        link.symlink_to(latin)
    (claim.data / "plain").symlink_to("café")
    await claim.copy()
    missing = (await claim.restore()).missing
    if claim.settings.restic == "restic":  # 0.14 alters the target as it copies
        assert missing == ("the targets, which are not UTF-8, of the links caf\\udce9/inner, link",)
    else:
        assert (missing, [os.readlink(link) for link in links]) == ((), [latin, latin])


async def test_a_node_without_restic_or_without_the_data_says_so(claim: CopiedClaim) -> None:
    claim.set(restic="no-such-restic")
    with fails("ResticUnavailable"):
        await claim.copies()
    shutil.rmtree(claim.data)
    with fails("NoData"):
        await claim.copy()
