"""A guest's claim has a size of its own in real containers. The kernel needs CONFIG_XFS_QUOTA."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from tests.integration.agent.containerd_machine import Machine
from tests.integration.agent.volumes.guests import has_quotas, lend, run, shell, shut_down, sizes_mib, with_volumes
from tests.integration.backups.claims import CopiedClaim
from tests.waiting import until
from veil.features.backups.node.directories import place_aside
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.volumes.directories import ClaimDirectory
from veil.host.runtime.machine.fixed_disk import MIB
from veil.host.runtime.machine.trees import sync_disk

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(shutil.which("mkfs.xfs") is None, reason="no mkfs.xfs: apt-get install xfsprogs"),
]

FILL = "dd if=/dev/zero of=/data/large bs=1M count=70"


@pytest.fixture(autouse=True)
async def _lent(machine: Machine) -> None:
    await lend(machine, 512)
    if not has_quotas(machine.volumes.guests.disk):
        pytest.skip("this kernel has no XFS quotas")


def directory_of(machine: Machine, guest: DesiredInstance) -> Path:
    return machine.volumes.claims(guest.key.object_id, guest.uid, guest.line) / "data-0"


async def size_mib(machine: Machine, guest: DesiredInstance, path: str = "/data") -> int:
    return (await sizes_mib(machine, guest))[path]


async def test_a_full_claim_refuses_writes_and_grows_while_its_pod_runs(machine: Machine) -> None:
    await run(machine, guest := with_volumes(1), other := with_volumes(2))
    pids = await machine.pids()
    assert [await size_mib(machine, guest, path) for path in ("/data", "/part", "/scratch")] == [64, 64, 512]
    assert "No space left" in await shell(machine, guest, FILL)
    await machine.agent._evictions.look()
    assert machine.agent._evictions.pending(guest.key) is None
    assert await shell(machine, other, "echo room > /data/rows; cat /data/rows") == "room"

    path = str(directory_of(machine, guest).relative_to(machine.directory / "claims"))
    await run(machine, replace(guest, claims={"data": ClaimDirectory(path, 100 * MIB)}), other)

    async def has_grown() -> bool:
        return await size_mib(machine, guest) == 100

    await until(has_grown, 30)
    assert ("No space left" in await shell(machine, guest, FILL), await machine.pids()) == (False, pids)


async def test_empty_files_end_in_a_refusal_too(machine: Machine) -> None:
    volumes = [{"name": "scratch", "emptyDir": {}}, {"name": "data", "claim": {"size": "1Mi"}}]
    await run(machine, guest := with_volumes(1, volumes=volumes))
    assert "No space left" in await shell(machine, guest, "cd /data; touch $(seq 300)")
    await machine.agent._evictions.look()
    assert machine.agent._evictions.pending(guest.key) is None


async def test_a_claim_from_before_stays_whole_above_its_size(machine: Machine) -> None:
    directory = directory_of(machine, guest := with_volumes(1))
    await machine.volumes.guest_claims.hold("earlier", [directory], as_guest=True)
    machine.volumes.made_claims.provide(directory)
    (directory / "rows").write_bytes(bytes(70 * MIB))
    (directory / "link").symlink_to("rows")
    await run(machine, guest)
    assert await shell(machine, guest, "mv /data/link /data/moved; stat -Lc %s /data/moved") == str(70 * MIB)
    await machine.agent._evictions.look()
    await until(lambda: "more than its size" in str(machine.agent.words()), 30)
    assert (directory / "rows").stat().st_size == 70 * MIB


async def test_a_claim_can_begin_with_the_images_files(machine: Machine) -> None:
    volumes = [{"name": "data", "claim": {"size": "16Mi", "imageFiles": True}}]
    main = {**with_volumes(1).spec["containers"][0], "volumeMounts": [{"name": "data", "mountPath": "/bin"}]}
    await run(machine, guest := with_volumes(1, volumes=volumes, containers=[main]))
    assert await size_mib(machine, guest, "/bin") == 16


@pytest.mark.skipif(shutil.which("restic") is None, reason="no restic")
async def test_the_size_outlives_a_restore_and_a_crash_and_the_data_a_move(machine: Machine, tmp_path: Path) -> None:
    await run(machine, guest := with_volumes(1))
    await shell(machine, guest, "echo kept > /data/rows")
    await run(machine)
    claim = CopiedClaim(tmp_path / "backups", "restic")
    claim.data = directory_of(machine, guest).resolve()
    await claim.copy()
    (claim.data / "rows").write_text("spoilt")
    await claim.engine.restore(replace(claim.checked, in_share=True), size_bytes=64 * MIB, old=place_aside(claim.data, 1))
    sync_disk(claim.data)
    shut_down(machine.volumes.guests.disk)

    async def is_back() -> bool:
        await machine.agent.sync_guest_disk()
        return not machine.volumes.guests.problem

    await until(is_back, 30)
    await run(machine, guest)
    assert (await size_mib(machine, guest), await shell(machine, guest, "cat /data/rows")) == (64, "kept")
    await run(machine)
    await lend(machine, None)
    await run(machine, guest)
    assert (await size_mib(machine, guest) > 512, await shell(machine, guest, "cat /data/rows")) == (True, "kept")
