"""What a container may not do, and what it may not use: seen from inside and from its cgroups."""

import asyncio
import io
import json
import os
import subprocess
import tarfile
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from tests.doubles.disk_key import DISK_KEY
from tests.integration.runtime.waiting import PATIENCE_S
from tests.waiting import until
from veil.base.settings.loading import write_settings
from veil.base.settings.node import NodeSettings
from veil.cli.diagnosis import container_checks
from veil.client.command_line.check_results import Level
from veil.errors import ContainerFailed
from veil.host.agent.machine.capacity import SYSTEM_RESERVE
from veil.host.agent.machine.own_use import OwnUse
from veil.host.runtime.containerd import driver
from veil.host.runtime.containerd.driver import Confinement, ContainerdRuntime
from veil.host.runtime.containerd.isolation import user_namespace_trial
from veil.host.runtime.containerd.spec import CAPABILITIES, PIDS_DEFAULT
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.images.oci import sha256
from veil.host.runtime.machine import leftovers
from veil.host.runtime.machine.cgroups import CgroupLimits, set_limits
from veil.host.runtime.machine.mounts import bind, mount_tmpfs, mounts, unmount, unmount_below
from veil.host.runtime.machine.netns import make_namespace
from veil.host.runtime.machine.userns import FIRST
from veil.host.runtime.ports import ContainerSpec, Mount
from veil.node.runtimes import daemon_socket, leave_room

pytestmark = pytest.mark.runtime

MACHINE_BYTES = psutil.virtual_memory().total

BITS = {"CHOWN": 0, "DAC_OVERRIDE": 1, "FOWNER": 3, "FSETID": 4, "KILL": 5, "SETGID": 6, "SETUID": 7, "SETPCAP": 8} | {
    "NET_BIND_SERVICE": 10,
    "SYS_CHROOT": 18,
}
"""Numbers of capabilities(7)."""
CAPABILITY_MASK = sum(1 << BITS[name.removeprefix("CAP_")] for name in CAPABILITIES)


@pytest.fixture
async def runtime(connect_containerd: Callable[[], ContainerdRuntime], archive: Path) -> AsyncIterator[ContainerdRuntime]:
    one = connect_containerd()
    await one.start_driver()
    await one.import_image(BUSYBOX_IMAGE, archive)
    try:
        yield one
    finally:
        for container in await one.list():
            await one.delete(container.id)
        await one.close()


@pytest.fixture
def spec(tmp_path: Path) -> ContainerSpec:
    return ContainerSpec(
        id="jail",
        image=BUSYBOX_IMAGE,
        command=("sh", "-c", "trap 'exit 0' TERM; while :; do sleep 0.1; done"),
        stdout=tmp_path / "out",
        stderr=tmp_path / "err",
    )


def propagate(point: Path) -> None:
    """As service managers have it for the whole machine."""
    subprocess.run(["mount", "--make-rshared", str(point)], check=True)


async def started(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await runtime.create(spec)
    await runtime.start(spec.id)


async def ask(runtime: ContainerdRuntime, script: str) -> tuple[int, str]:
    result = await runtime.exec("jail", ["sh", "-c", script])
    return result.exit_code, result.output.decode().strip()


async def test_privileges_are_dropped(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await started(runtime, spec)
    for place in ("/proc/1/status", "/proc/self/status"):  # the main process and every exec
        _, text = await ask(runtime, f"cat {place}")
        status = dict(line.split(":\t", 1) for line in text.splitlines() if ":\t" in line)
        assert status["NoNewPrivs"] == "1"
        assert status["Seccomp"] == "2"
        assert int(status["CapBnd"], 16) == CAPABILITY_MASK | 1 << 13, "NET_RAW is only in the bounding set"
        for kind in ("CapEff", "CapPrm"):
            assert int(status[kind], 16) == CAPABILITY_MASK
        assert int(status["CapAmb"], 16) == 0


@pytest.mark.parametrize(
    "script",
    [
        "mount -t tmpfs x /tmp",
        "unshare -U true",
        "unshare -m true",
        "mknod /tmp/disk b 254 0",
        "grep . /proc/interrupts",
        "grep . /proc/keys",
        "echo 1 > /proc/sys/kernel/printk",
        "hostname other",
        "chroot /proc/1/root mount -t proc p /tmp",
        "dmesg",
        "ping -c 1 127.0.0.1",
    ],
)
async def test_what_is_refused(runtime: ContainerdRuntime, spec: ContainerSpec, script: str) -> None:
    await started(runtime, spec)
    code, text = await ask(runtime, f"{script} && echo DONE || exit 9")
    assert (code, "DONE" in text) == (9, False), text


async def test_no_network_is_loopback_only(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await started(runtime, spec)
    _, text = await ask(runtime, "ls /sys/class/net; cat /sys/class/net/lo/operstate")
    assert text.split()[0] == "lo"
    assert len(text.split()) == 2


async def test_host_network_is_the_hosts(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await started(runtime, replace(spec, network="host"))
    _, text = await ask(runtime, "readlink /proc/self/ns/net; cat /etc/hosts")
    assert text.splitlines()[0] == str(Path("/proc/self/ns/net").readlink())
    assert text.split("\n", 1)[1].strip() == Path("/etc/hosts").read_text().strip()


async def test_what_it_shares_of_the_machine(runtime: ContainerdRuntime, spec: ContainerSpec, tmp_path: Path) -> None:
    """Its processes and their memory, the machine's own figures, and what is mounted there later."""
    later = tmp_path / "shared" / "later"
    later.mkdir(parents=True)
    bind(tmp_path / "shared", tmp_path / "shared")
    propagate(tmp_path / "shared")
    try:
        mounted = Mount(source=tmp_path / "shared", destination="/shared", follows=True)
        await started(runtime, replace(spec, host_pid=True, host_ipc=True, mounts=(mounted,)))
        mount_tmpfs(later, 1 << 20)
        (later / "there").touch()
        names = "for one in pid ipc; do readlink /proc/self/ns/$one; done"
        _, text = await ask(runtime, f"ls /shared/later; {names}; head -n 1 /proc/meminfo")
        own = [str(Path(f"/proc/self/ns/{kind}").readlink()) for kind in ("pid", "ipc")]
        total = Path("/proc/meminfo").read_text().splitlines()[0]
        assert text.splitlines() == ["there", *own, total]
    finally:
        await runtime.delete("jail")
        unmount_below(tmp_path / "shared")


async def test_unknown_network_is_refused(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    with pytest.raises(ContainerFailed, match="network"):
        await runtime.create(replace(spec, network="bridge"))


async def test_limits_are_the_kernels(runtime: ContainerdRuntime, spec: ContainerSpec, private: PrivateContainerd) -> None:
    await started(runtime, replace(spec, memory_bytes=64 << 20, cpu_milli=250))
    assert limits(private) == {"memory": str(64 << 20), "cpu": "25000", "pids": str(PIDS_DEFAULT)}
    await runtime.update("jail", memory_bytes=96 << 20, cpu_milli=500, pids=33)
    wanted = {"memory": str(96 << 20), "cpu": "50000", "pids": "33"}
    assert limits(private) == wanted
    await runtime.stop("jail", grace_s=PATIENCE_S)
    await runtime.start("jail")
    assert limits(private) == wanted


async def test_limits_are_read_back(runtime: ContainerdRuntime, spec: ContainerSpec, private: PrivateContainerd) -> None:
    unlimited = CgroupLimits(memory_bytes=0, pids=0)
    set_limits(private.cgroup_parent, unlimited)  # for a machine with swap
    await runtime.create(replace(spec, memory_bytes=64_000_001, cpu_milli=250))
    assert await runtime.missing_limits() == {}, "the quota comes with the start"
    await runtime.start("jail")
    assert await runtime.missing_limits() == {}
    set_limits(f"{private.cgroup_parent}/jail", unlimited)
    assert await runtime.missing_limits() == {"jail": ["memory", "processes", "CPU"]}
    await runtime.update("jail", memory_bytes=96 << 20, cpu_milli=500, pids=33)
    assert await runtime.missing_limits() == {}


LIMITS = {
    "memory.limit_in_bytes": "memory",
    "memory.max": "memory",
    "cpu.cfs_quota_us": "cpu",
    "cpu.max": "cpu",
    "pids.max": "pids",
}
WEIGHTS = {"cpu.shares": "weight", "cpu.weight": "weight"}


def limits(private: PrivateContainerd, id: str = "jail", files: Mapping[str, str] = LIMITS) -> dict[str, str]:
    found = {}
    for root in leftovers.cgroup_roots():
        for file, limit in files.items():
            path = root / private.cgroup_parent.lstrip("/") / id / file
            if path.exists():
                found[limit] = path.read_text().split()[0]
    return found


async def test_a_fork_bomb_stays_inside(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await started(runtime, replace(spec, pids=20))
    code, text = await ask(runtime, "i=0; while [ $i -lt 40 ]; do sleep 600 >/dev/null 2>&1 & i=$((i+1)); done; exit 0")
    assert "can't fork" in text or code != 0
    assert (await runtime.stats("jail")).pids <= 20


async def test_read_only_root(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await started(runtime, replace(spec, read_only_root=True))
    assert (await ask(runtime, "touch /x"))[0] != 0
    assert (await ask(runtime, "touch /run/x"))[0] == 0


async def test_environment_workdir_and_arguments(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await started(
        runtime,
        replace(
            spec,
            command=(),
            args=("-c", "echo $GREETING $PATH $PWD"),
            env={"GREETING": "hello"},
            workdir="/tmp",
        ),
    )
    await until(lambda: spec.stdout.read_text(), PATIENCE_S, every_s=0.02)
    assert spec.stdout.read_text() == "hello /bin /tmp\n"


@pytest.mark.parametrize(
    ("user", "identity"),
    [("nobody", "65534 65534"), ("1234", "1234 0"), ("1234:5", "1234 5"), ("nobody:root", "65534 0"), ("", "0 0")],
)
async def test_the_images_user(
    runtime: ContainerdRuntime, spec: ContainerSpec, archive: Path, tmp_path: Path, user: str, identity: str
) -> None:
    await runtime.import_image("veil.dev/user:1", with_config(archive, tmp_path / "user.tar", User=user))
    await started(runtime, replace(spec, image="veil.dev/user:1"))
    assert (await ask(runtime, "id -u; id -g"))[1].split() == identity.split()


async def test_a_user_the_image_does_not_know(
    runtime: ContainerdRuntime, spec: ContainerSpec, archive: Path, tmp_path: Path
) -> None:
    await runtime.import_image("veil.dev/user:1", with_config(archive, tmp_path / "user.tar", User="ghost"))
    with pytest.raises(ContainerFailed, match="ghost"):
        await runtime.create(replace(spec, image="veil.dev/user:1"))
    assert await runtime.list() == []


def with_config(archive: Path, target: Path, *, more_layers: int = 0, **changes: object) -> Path:
    """The same image with another config: what a Dockerfile's last lines change. ``more_layers`` have a file each."""
    with tarfile.open(archive) as tar:
        members = {member.name: tar.extractfile(member).read() for member in tar.getmembers()}  # type: ignore[union-attr]
    index = json.loads(members["index.json"])

    def put(document: object) -> dict[str, object]:
        data = json.dumps(document).encode()
        members[f"blobs/sha256/{sha256(data)[7:]}"] = data
        return {"digest": sha256(data), "size": len(data)}

    manifest = json.loads(members["blobs/" + index["manifests"][0]["digest"].replace(":", "/")])
    config = json.loads(members["blobs/" + manifest["config"]["digest"].replace(":", "/")])
    config["config"].update(changes)
    for number in range(more_layers):
        layer = io.BytesIO()
        with tarfile.open(fileobj=layer, mode="w") as tar:
            tar.addfile(tarfile.TarInfo(f"layer-{number}"))
        members[f"blobs/sha256/{sha256(layer.getvalue())[7:]}"] = layer.getvalue()
        found = {"digest": sha256(layer.getvalue()), "size": len(layer.getvalue())}
        manifest["layers"].append({"mediaType": "application/vnd.oci.image.layer.v1.tar", **found})
        config["rootfs"]["diff_ids"].append(found["digest"])
    manifest["config"].update(put(config))
    index["manifests"][0].update(put(manifest))
    members["index.json"] = json.dumps(index).encode()
    with tarfile.open(target, "w") as tar:
        for name, data in members.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    return target


async def test_programs_see_their_own_limits(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    """Java, Node and others size themselves by these files."""
    await started(runtime, replace(spec, memory_bytes=64 << 20))
    files = "/sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes"
    assert (await ask(runtime, f"cat {files} 2>/dev/null"))[1] == str(64 << 20)
    assert (await ask(runtime, "mkdir /sys/fs/cgroup/own /sys/fs/cgroup/memory/own"))[0] != 0
    _, groups = await ask(runtime, "cat /proc/self/cgroup")
    assert {line.rsplit(":", 1)[1] for line in groups.splitlines()} == {"/"}, "the machine's own paths"


async def test_a_plain_user_listens_on_port_80(
    runtime: ContainerdRuntime, spec: ContainerSpec, archive: Path, tmp_path: Path
) -> None:
    await runtime.import_image("veil.dev/user:1", with_config(archive, tmp_path / "user.tar", User="1234"))
    await started(runtime, replace(spec, image="veil.dev/user:1"))
    said = (await ask(runtime, "timeout 1 nc -l -p 80; echo $?"))[1]
    assert "143" in said.split(), f"it did not listen until it was ended: {said}"  # the shell's own word comes before or after


async def test_a_template_chooses_the_user_and_its_rights(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    chosen = replace(spec, user="1234:55", groups=(66,), not_root=True, capabilities=("CAP_CHOWN",), drops_net_raw=True)
    await started(runtime, chosen)
    assert (await ask(runtime, "id -u; id -g; id -G"))[1].split() == ["1234", "55", "55", "66"]
    assert "CapBnd:\t0000000000000001" in (await ask(runtime, "cat /proc/1/status"))[1]
    await runtime.delete("jail")
    with pytest.raises(ContainerFailed, match="would run as root"):
        await runtime.create(replace(spec, not_root=True))


async def test_an_image_is_stopped_by_its_own_signal(
    runtime: ContainerdRuntime, spec: ContainerSpec, archive: Path, tmp_path: Path
) -> None:
    await runtime.import_image("veil.dev/user:1", with_config(archive, tmp_path / "user.tar", StopSignal="SIGUSR1"))
    command = ("sh", "-c", "trap 'exit 7' USR1; echo ready; while :; do sleep 0.1; done")
    await started(runtime, replace(spec, image="veil.dev/user:1", command=command))
    await until(lambda: spec.stdout.read_text(), PATIENCE_S, every_s=0.02)
    assert (await runtime.stop("jail", grace_s=30)).exit_code == 7


async def test_where_the_daemon_may_open_very_many_files_containers_may_not(
    connect_containerd: Callable[[], ContainerdRuntime], archive: Path, spec: ContainerSpec, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("veil.host.runtime.containerd.isolation.limits.FILES_MAX", 512)
    one = connect_containerd()
    await one.start_driver()
    try:
        await one.import_image(BUSYBOX_IMAGE, archive)
        await started(one, spec)
        assert (await ask(one, "ulimit -Hn; ulimit -Sn; grep files /proc/1/limits | tr -s ' '"))[1].split("\n") == [
            "512",
            "512",
            "Max open files 512 512 files",
        ]
    finally:
        await one.delete("jail")
        await one.close()


async def test_the_memory_killer_takes_containers_first(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await started(runtime, spec)
    assert (await ask(runtime, "cat /proc/1/oom_score_adj; ulimit -Hc"))[1].split() == ["1000", "0"]


async def test_all_containers_together_leave_something_to_the_machine(
    private: PrivateContainerd, connect_containerd: Callable[[], ContainerdRuntime], archive: Path, spec: ContainerSpec
) -> None:
    """Those that ask for nothing have no limit of their own."""
    unlimited = {"memory_bytes": 1 << 50, "pids": 1 << 20}
    one = connect_containerd()
    await one.start_driver()
    await one.limit(CgroupLimits(memory_bytes=48 << 20, pids=40, cpu_milli=700), None)
    assert limits(private, "")["cpu"] == "70000"
    try:
        await one.import_image(BUSYBOX_IMAGE, archive)
        await started(one, spec)
        _, said = await ask(one, "i=0; while [ $i -lt 60 ]; do sleep 600 >/dev/null 2>&1 & i=$((i+1)); done")
        assert "can't fork" in said
        await one.stop(spec.id, grace_s=0)
        await one.start(spec.id)
        code, _ = await ask(one, "dd if=/dev/zero of=/dev/shm/x bs=1M count=60")
        assert code != 0, "60 MB are over the limit of all"
    finally:
        await one.delete(spec.id)
        set_limits(private.cgroup_parent, CgroupLimits(**unlimited))
        assert limits(private, "")["cpu"] in ("-1", "max")
        await one.close()


async def test_what_the_node_and_containerd_use_is_not_left_to_containers(
    private: PrivateContainerd, runtime: ContainerdRuntime, tmp_path: Path
) -> None:
    given = {"containerd_socket": private.socket, "cgroup_parent": private.cgroup_parent}
    settings = NodeSettings(directory=tmp_path, name="n1", rpc_urls=(), contract="", **given)
    own, alone = OwnUse(daemon_socket(settings)), OwnUse()
    await own.sync()
    await alone.sync()
    assert own.memory_bytes - alone.memory_bytes > 10 << 20, "containerd's"
    before = MACHINE_BYTES - SYSTEM_RESERVE.memory_bytes
    try:
        assert await leave_room(settings, runtime, own.memory_bytes, 0) == []
        left = int(limits(private, "")["memory"])
        assert limits(private, "", WEIGHTS)["weight"] in ("256", "25")
        await leave_room(settings, runtime, own.memory_bytes, 1 << 20)
        assert limits(private, "", WEIGHTS)["weight"] in ("1024", "100"), "as much as any other program, of cgroup v1 and v2"
        assert before - own.memory_bytes - (1 << 20) <= left <= before - own.memory_bytes
    finally:
        set_limits(private.cgroup_parent, CgroupLimits(memory_bytes=1 << 50, pids=1 << 20))


def mounted(private: PrivateContainerd) -> list[Path]:
    """What its driver has mounted for a start that is under way."""
    own = private.directory.resolve()
    return [point for point, _ in mounts() if "veil-mounts" in point.parts and point.is_relative_to(own)]


async def test_root_is_nobody_outside(
    runtime: ContainerdRuntime, private: PrivateContainerd, spec: ContainerSpec, tmp_path: Path
) -> None:
    """Whatever it is given: its files are its own, and on the machine its processes are nobody's."""
    secret, shared = tmp_path / "config", tmp_path / "shared"
    shared.mkdir()
    secret.write_text("for root alone\n")
    secret.chmod(0o600)
    given = (Mount(source=secret, destination="/etc/secret", read_only=True), Mount(source=shared, destination="/shared"))
    await started(runtime, replace(spec, mounts=given))
    script = """
        id -u; stat -c %u / /bin/busybox /etc/secret /shared /proc/1; cat /etc/secret
        touch /own /shared/file; chown 1234:5 /shared/file; mkdir /shared/closed; chmod 700 /shared/closed
        echo said > /dev/stdout; stat -c %u:%g /own /shared/file
    """
    code, text = await ask(runtime, script)
    assert (code, text.split()) == (0, [*"000000", "for", "root", "alone", "said", "0:0", "1234:5"])
    pid = (await runtime.state("jail")).pid
    outside = os.stat(f"/proc/{pid}").st_uid
    assert outside == FIRST
    assert ((shared / "file").stat().st_uid, (shared / "closed").stat().st_uid) == (1234, 0), "as a later container needs them"
    assert mounted(private) == []
    await runtime.stop("jail", grace_s=PATIENCE_S)
    await runtime.start("jail")
    assert await ask(runtime, "stat -c %u /own /") == (0, "0\n0")


async def test_containers_use_up_no_keyrings(runtime: ContainerdRuntime, private: PrivateContainerd, spec: ContainerSpec) -> None:
    """The kernel gives the user whom they all are outside 200, and each would hold one for minutes."""
    await started(runtime, spec)
    (state,) = private.runc_root.glob("*/jail/state.json")
    assert json.loads(state.read_text())["config"]["no_new_keyring"] is True
    assert (await runtime.exec("jail", ["true"])).exit_code == 0
    assert "_ses.jail" not in Path("/proc/keys").read_text()


async def test_what_was_made_before_there_were_user_namespaces_goes_on(
    runtime: ContainerdRuntime, connect_containerd: Callable[[], ContainerdRuntime], spec: ContainerSpec
) -> None:
    before = connect_containerd()
    before._user_namespaces = False
    await before.start_driver()
    await started(before, spec)
    await ask(before, "echo kept > /file; chmod 600 /file")
    await before.close()
    for _ in range(2):
        assert await ask(runtime, "cat /file; stat -c %u /file") == (0, "kept\n0")
        assert os.stat(f"/proc/{(await runtime.state('jail')).pid}").st_uid == 0
        await runtime.stop("jail", grace_s=PATIENCE_S)
        await runtime.start("jail")


async def test_the_machines_network_comes_with_its_root(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await started(runtime, replace(spec, network="host"))
    assert os.stat(f"/proc/{(await runtime.state('jail')).pid}").st_uid == 0


@pytest.mark.parametrize("outside", [0, FIRST])
async def test_a_network_that_containers_share(
    runtime: ContainerdRuntime, spec: ContainerSpec, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, outside: int
) -> None:
    namespace = tmp_path / "netns"
    make_namespace(namespace)
    monkeypatch.setattr(runtime, "_user_namespaces", outside != 0)
    try:
        for id in ("jail", "other"):
            await started(runtime, replace(spec, id=id, network=str(namespace)))
            assert os.stat(f"/proc/{(await runtime.state(id)).pid}").st_uid == outside
            assert (await runtime.exec(id, ["ls", "/sys/class/net"])).output == b"lo\n"
            assert (await runtime.exec(id, ["mkdir", "/sys/fs/cgroup/memory/x"])).exit_code != 0
        await runtime.stop("jail", grace_s=PATIENCE_S)
        await runtime.start("jail")
    finally:
        await runtime.delete("jail")
        await runtime.delete("other")
        unmount(namespace)


async def test_a_container_starts_in_the_network_that_was_made_anew_since_its_creation(
    runtime: ContainerdRuntime, spec: ContainerSpec, tmp_path: Path
) -> None:
    namespace = tmp_path / "netns"
    make_namespace(namespace)
    try:
        await runtime.create(replace(spec, network=str(namespace)))
        unmount(namespace)
        make_namespace(namespace)
        running = await runtime.start("jail")
        assert os.stat(f"/proc/{running.pid}/ns/net").st_ino == os.stat(namespace).st_ino
    finally:
        await runtime.delete("jail")
        unmount(namespace)


async def test_where_there_are_no_user_namespaces_containers_run_and_the_doctor_says_so(
    private: PrivateContainerd,
    connect_containerd: Callable[[], ContainerdRuntime],
    archive: Path,
    spec: ContainerSpec,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    settings = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:0", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}
    settings |= {"VEIL_CONTAINERD_SOCKET": str(private.socket), "VEIL_CONTAINERD_NAMESPACE": "conformance"}
    write_settings(tmp_path, settings)

    async def said() -> tuple[Level, str]:
        finding, *_ = await asyncio.to_thread(lambda: list(container_checks.findings(tmp_path)))
        return finding.level, finding.message

    for volume, level, words in (
        ("/dev", Level.WARN, "this machine's root, held back: mount of /dev: Invalid argument"),  # as on a kernel that is too old
        ("/dev/shm", Level.OK, "nobody on this machine"),
    ):
        monkeypatch.setattr(user_namespace_trial, "_IN_MEMORY", Path(volume))
        one = connect_containerd()
        await one.start_driver()
        try:
            await one.import_image(BUSYBOX_IMAGE, archive)
            await started(one, spec)
            assert (os.stat(f"/proc/{(await one.state('jail')).pid}").st_uid == 0) is (level is Level.WARN)
            assert one.has_user_namespaces is (level is Level.OK)
            found = await said()
            assert (found[0], words in found[1]) == (level, True), found
        finally:
            await one.delete("jail")
            await one.close()


async def test_nothing_is_left_of_a_container_that_was_half_made(
    runtime: ContainerdRuntime, private: PrivateContainerd, spec: ContainerSpec, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A volume that goes before the start is named; the node was killed while all was mounted; then it works."""
    volume = tmp_path / "volume"
    given = replace(spec, mounts=(Mount(source=volume, destination="/volume"),))
    await runtime.create(given)
    with pytest.raises(ContainerFailed, match=f"{volume}: No such file"):
        await runtime.start("jail")
    volume.mkdir()
    with monkeypatch.context() as killed:
        killed.setattr(driver, "clear", lambda home: None)
        await runtime.start("jail")
    assert mounted(private)
    await runtime.stop("jail", grace_s=0)  # the shell may not have set its trap yet
    await runtime.start("jail")
    assert mounted(private) == []


async def test_a_root_that_is_no_overlay(private: PrivateContainerd, archive: Path, spec: ContainerSpec) -> None:
    """Where overlays are impossible, each container has a copy of its image."""
    one = ContainerdRuntime(
        private.socket,
        namespace="copies",
        snapshotter="native",
        runc_root=private.runc_root,
        cgroup_parent=private.cgroup_parent,
        confinement=Confinement(key=DISK_KEY, user_namespaces=True),
    )
    await one.start_driver()
    try:
        await one.import_image(BUSYBOX_IMAGE, archive)
        await started(one, spec)
        assert os.stat(f"/proc/{(await one.state('jail')).pid}").st_uid == FIRST
        assert await ask(one, "touch /own; stat -c %u / /own /bin/busybox") == (0, "0\n0\n0")
    finally:
        await one.delete("jail")
        await one.close()


async def test_an_image_of_many_layers(runtime: ContainerdRuntime, spec: ContainerSpec, archive: Path, tmp_path: Path) -> None:
    """Their paths together are longer than the kernel takes options of a mount."""
    await runtime.import_image("veil.dev/layers:1", with_config(archive, tmp_path / "layers.tar", more_layers=60))
    await started(runtime, replace(spec, image="veil.dev/layers:1"))
    assert await ask(runtime, "ls -d /layer-* | wc -l; stat -c %u /layer-59") == (0, "60\n0")
