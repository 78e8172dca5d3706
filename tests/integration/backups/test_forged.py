"""A repository that restic did not write changes nothing outside the claim, and keeps to the claim's size."""

import contextlib
import os
import subprocess

from tests.integration.backups.claims import CopiedClaim, described, fails
from veil.features.backups.restic.failures import BackupFailed


async def test_a_link_leads_nowhere(claim: CopiedClaim) -> None:
    outside, repository = claim.home / "outside", claim.written
    outside.mkdir()
    (outside / "kept").write_text("the operator's")
    before = described(outside)
    links = [
        {"name": name, "type": "symlink", "mode": 1 << 27 | 0o777, "linktarget": str(target)}
        for name, target in (("a", outside), ("b", outside / "kept"))
    ]
    through = repository.directory("a", repository.file("new", b"x"), repository.file("kept", b"x"), uid=7)
    empty = repository.file("b", b"", times=0, uid=7)
    repository.snapshot(repository.directory("data", links[0], through, links[1], empty))
    with contextlib.suppress(BackupFailed):
        await claim.restore()
    assert described(outside) == before
    assert claim.is_untouched()


async def test_only_a_directory_takes_the_place_of_the_data(claim: CopiedClaim) -> None:
    link = {"name": "data", "type": "symlink", "mode": 1 << 27 | 0o777, "linktarget": str(claim.home)}
    for nodes in ((link,), (claim.written.directory("data"), claim.written.directory("etc")), ()):
        claim.written.snapshot(*nodes)
        with fails("RepositoryDamaged"):
            await claim.restore()
    assert claim.is_untouched()


async def test_devices_are_left_out_and_named(claim: CopiedClaim) -> None:
    device = {"name": "nu[l]*", "type": "chardev", "mode": 1 << 26 | 1 << 21 | 0o666, "device": os.makedev(1, 3)}
    claim.written.snapshot(claim.written.directory("data", device, claim.written.file("null", b"x")))
    assert (await claim.restore()).missing == ("the devices nu[l]*",)
    assert os.listdir(claim.data) == ["null"]


async def test_an_attribute_that_gives_rights_is_left_out(claim: CopiedClaim) -> None:
    attributes = [{"name": "trusted.overlay.opaque", "value": "eQ=="}]
    claim.written.snapshot(claim.written.directory("data", claim.written.file("tool", b"x", extended_attributes=attributes)))
    silent = claim.settings.restic == "restic"  # 0.14 does not report it
    assert (await claim.restore()).missing in (("extended attributes of tool",), *([()] if silent else []))
    assert os.listxattr(claim.data / "tool") == []


async def test_a_size_that_lies_is_measured(claim: CopiedClaim) -> None:
    claim.written.snapshot(claim.written.directory("data", claim.written.file("small", b"x" * (1 << 20), times=8, size=1)))
    with fails("CopyTooLarge"):
        await claim.restore(size_bytes=1 << 20)
    assert claim.is_untouched()


async def test_a_lock_reaches_no_process_of_the_node(claim: CopiedClaim) -> None:
    """restic sends SIGHUP to the process in a lock of its own host, to see whether it lives."""
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as bystander:
        claim.written.lock(age_s=0, pid=bystander.pid, host="veil")
        with contextlib.suppress(BackupFailed):
            await claim.copy()
    assert bystander.returncode == 0
