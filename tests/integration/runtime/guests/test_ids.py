"""Every valid user and group works in a container, and none leads out of its user namespace."""

import json
import os
import tarfile
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest

from tests.integration.layered_images import NAME, build, entry, tar
from veil.errors import ContainerFailed
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.containerd.isolation import user_namespace
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.images.layout_writer import LAYER_TYPE
from veil.host.runtime.machine import userns
from veil.host.runtime.machine.mounts import mount, unmount, unmount_below
from veil.host.runtime.machine.netns import make_namespace
from veil.host.runtime.machine.userns import FIRST, IdRange, id_outside
from veil.host.runtime.ports import ContainerSpec, Mount

pytestmark = pytest.mark.runtime

HIGH = 218038053
LAST = 2**31 - 1


@pytest.fixture
async def guest(runtime: ContainerdRuntime, tmp_path: Path) -> AsyncIterator[ContainerSpec]:
    """It has a Pod's network, and a volume at /data."""
    make_namespace(tmp_path / "netns")
    (tmp_path / "data").mkdir()
    (tmp_path / "data").chmod(0o777)
    yield ContainerSpec(
        id="ids",
        image=BUSYBOX_IMAGE,
        command=("sleep", "600"),
        guest=True,
        network=str(tmp_path / "netns"),
        mounts=(Mount(source=tmp_path / "data", destination="/data"),),
        stdout=tmp_path / "out",
        stderr=tmp_path / "err",
    )
    await runtime.delete("ids")
    unmount_below(tmp_path)


async def start_anew(runtime: ContainerdRuntime, spec: ContainerSpec) -> int:
    """Returns the container's user on the machine."""
    await runtime.delete(spec.id)
    await runtime.create(spec)
    status = Path(f"/proc/{(await runtime.start(spec.id)).pid}/status").read_text()
    return int(status.partition("Uid:")[2].split()[0])


async def words(runtime: ContainerdRuntime, script: str) -> list[str]:
    result = await runtime.exec("ids", ["sh", "-ec", script])
    assert result.exit_code == 0, result.output
    return result.output.decode().split()


def renew_network(spec: ContainerSpec) -> None:
    unmount(Path(spec.network))
    make_namespace(Path(spec.network))


@contextmanager
def released_ids() -> Iterator[None]:
    """Networks and containers get the ids that 0.9.0 gave them."""
    ranges = (IdRange(0, 2**30, 2**20),)
    with (
        patch.object(userns, "RANGES", ranges),
        patch.object(user_namespace, "RANGES", ranges),
        patch("veil.host.runtime.machine.netns.IDS", 2**20),
    ):
        yield


async def test_root_works_with_high_owners(
    runtime: ContainerdRuntime, guest: ContainerSpec, archive: Path, tmp_path: Path
) -> None:
    owner = {"uid": HIGH, "gid": LAST}
    layer = tar(entry(".", tarfile.DIRTYPE, **owner), entry("app", tarfile.DIRTYPE, **owner), entry("app/file", **owner))
    with tarfile.open(tmp_path / "data/packed", "w", format=tarfile.GNU_FORMAT) as packed:
        packed.addfile(entry("app", tarfile.DIRTYPE, **owner))
        packed.addfile(entry("app/file", **owner))
    build(archive, tmp_path / "image.tar", {LAYER_TYPE: layer}, [layer])
    await runtime.import_image(NAME, tmp_path / "image.tar")
    try:
        assert await start_anew(runtime, replace(guest, image=NAME, groups=(1000680000,))) == FIRST
        script = f"""
            tar -xf /data/packed -C /data
            chown -R {LAST}:{HIGH} /app; stat -c %u:%g /data/app/file /app/file; rm -r /app
            echo high:x:{HIGH}:{LAST}::/:/bin/sh >> /etc/passwd; su high -c 'id -u; touch /data/app/own'
        """
        assert await words(runtime, script) == [f"{HIGH}:{LAST}", f"{LAST}:{HIGH}", str(HIGH)]
        on_disk = os.stat(tmp_path / "data/app/own")
        assert (on_disk.st_uid, on_disk.st_gid) == (HIGH, LAST)
    finally:
        await runtime.delete(guest.id)
        await runtime.remove_image(NAME)


@pytest.mark.parametrize("has_network", [True, False])
@pytest.mark.parametrize(("uid", "gid", "tty"), [(1000, 0, False), (HIGH, HIGH, False), (LAST, LAST, True)])
async def test_no_id_leads_out(
    runtime: ContainerdRuntime, guest: ContainerSpec, uid: int, gid: int, tty: bool, has_network: bool
) -> None:
    network = guest.network if has_network else "none"
    spec = replace(guest, user=f"{uid}:{gid}", groups=(1896053708,), network=network, stdin=tty, tty=tty)
    assert await start_anew(runtime, spec) == id_outside(uid) != uid
    script = "touch /data/a /dev/shm/a; stat -c %u /data/a /dev/shm/a; id -G > /dev/stdout"
    assert await words(runtime, script) == [str(uid), str(uid), str(gid), "1896053708"]


async def test_only_a_granted_volume_leads_a_guest_out(runtime: ContainerdRuntime, guest: ContainerSpec) -> None:
    (volume,) = guest.mounts
    mount(volume.source, "ramfs", "mode=0777")
    with pytest.raises(ContainerFailed, match="/data cannot map IDs"):
        await start_anew(runtime, guest)
    assert await start_anew(runtime, replace(guest, mounts=(replace(volume, is_granted=True),))) == 0
    assert await start_anew(runtime, replace(guest, guest=False)) == 0


async def test_a_released_pod_keeps_its_owners(runtime: ContainerdRuntime, guest: ContainerSpec) -> None:
    async def check(files: str) -> None:
        assert set(await words(runtime, f"stat -c %u:%g {files}")) == {"1234:5"}
        mappings = json.loads((await runtime._get_record(guest.id)).spec.value)["linux"]["uidMappings"]
        stored = [str(ids[field]) for ids in mappings for field in ("containerID", "hostID", "size")]
        assert await words(runtime, "cat /proc/self/uid_map") == stored, "newer versions of runc compare them"

    with released_ids():
        renew_network(guest)
        await start_anew(runtime, guest)
    await words(runtime, "touch /data/a; chown 1234:5 /data/a")
    with pytest.raises(ContainerFailed, match=f"the ID {HIGH} is above 1048575"):
        await start_anew(runtime, replace(guest, user="1000:0", groups=(HIGH,)))
    assert await start_anew(runtime, replace(guest, user=f"{HIGH}:0", guest=False)) == HIGH
    await start_anew(runtime, guest)
    await words(runtime, "cp -p /data/a /own")
    for has_rebooted in (False, True):
        await runtime.stop(guest.id, grace_s=0)
        if has_rebooted:
            renew_network(guest)
        await runtime.start(guest.id)
        await check("/data/a /own")
    await words(runtime, f"chown {HIGH} /own")


@pytest.mark.parametrize("has_network", [True, False])
async def test_a_guest_that_left_by_a_high_id_is_neither_joined_nor_restarted(
    runtime: ContainerdRuntime, guest: ContainerSpec, has_network: bool
) -> None:
    guest = replace(guest, network=guest.network if has_network else "none", shares_in=guest.stdout.parent / "shared")
    try:
        with patch.object(runtime, "_user_namespaces", False):
            assert await start_anew(runtime, replace(guest, user=f"{HIGH}:0")) == HIGH
            assert await start_anew(runtime, replace(guest, id="joined", processes_of="ids")) == 0
        for id in ("joined", "ids"):
            with pytest.raises(ContainerFailed, match="the machine's own users"):
                await start_anew(runtime, replace(guest, id="debug", processes_of=id))
            await runtime.stop(id, grace_s=0)
            with pytest.raises(ContainerFailed, match="the machine's own users"):
                await runtime.start(id)
    finally:
        await runtime.delete("debug")
        await runtime.delete("joined")


@pytest.mark.parametrize("reason", ["network", "ipc", "volume", "machine", "owner"])
async def test_a_container_that_may_be_outside_is_restarted_and_joined(
    runtime: ContainerdRuntime, guest: ContainerSpec, reason: str
) -> None:
    if reason == "volume":
        mount(guest.mounts[0].source, "ramfs", "mode=0777")
    spec = replace(
        guest, network="host" if reason == "network" else guest.network, host_ipc=reason == "ipc", guest=reason != "owner"
    )
    with patch.object(runtime, "_user_namespaces", False):
        await start_anew(runtime, replace(spec, user="1000:0" if reason == "machine" else f"{HIGH}:0"))
    await runtime.stop(spec.id, grace_s=0)
    await runtime.start(spec.id)
    try:
        assert await start_anew(runtime, replace(spec, id="debug", processes_of=spec.id, mounts=())) == 0
    finally:
        await runtime.delete("debug")
