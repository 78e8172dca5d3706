"""The specification given to runc: what follows from the container, from the image, and from neither."""

import json
import os
from dataclasses import dataclass, field
from dataclasses import replace as changed
from pathlib import Path
from typing import Any

import pytest

from veil.errors import ContainerFailed, LimitExceeded
from veil.host.runtime import ports
from veil.host.runtime.containerd import schema
from veil.host.runtime.containerd.isolation import proc_files
from veil.host.runtime.containerd.isolation.limits import FILES_MAX, limit_of
from veil.host.runtime.containerd.isolation.seccomp import default_profile
from veil.host.runtime.containerd.spec import User, resources, runtime_spec
from veil.host.runtime.containerd.tasks import _stats
from veil.host.runtime.containerd.user import layer_roots, needs_files, resolve_user
from veil.host.runtime.docker.spec import create_body
from veil.host.runtime.ids import MAX_ID_CHARS, check_id
from veil.host.runtime.isolation import MIN_CPU_QUOTA_US, MIN_CPU_SHARES, PIDS_DEFAULT, cpu_shares
from veil.host.runtime.ports import ContainerSpec, Stats
from veil.host.runtime.signals import stop_signal

PLAIN = ContainerSpec(id="a", image="i", command=("run",), stdout=Path("/o"), stderr=Path("/e"))


def build(image: dict[str, Any] | None = None, **changes: Any) -> dict[str, Any]:
    return runtime_spec(changed(PLAIN, **changes), image or {}, User(), "/c/a")


@pytest.mark.parametrize(
    ("command", "args", "wanted"),
    [
        ((), (), ["entry", "cmd"]),
        (("own",), (), ["own"]),
        ((), ("x",), ["entry", "x"]),
        (("own",), ("x", "y"), ["own", "x", "y"]),
    ],
)
def test_what_runs(command: tuple[str, ...], args: tuple[str, ...], wanted: list[str]) -> None:
    image = {"Entrypoint": ["entry"], "Cmd": ["cmd"]}
    assert build(image, command=command, args=args)["process"]["args"] == wanted


def test_nothing_to_run() -> None:
    with pytest.raises(ContainerFailed):
        build(command=())


def test_programs_begin_as_many_threads_as_they_have_processors(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proc_files.os, "sched_getaffinity", lambda pid: set(range(8)))
    assert "OMP_NUM_THREADS=2" in build(cpu_milli=1500)["process"]["env"]
    assert "OMP_NUM_THREADS=4" in build({"Env": ["OMP_NUM_THREADS=4"]}, cpu_milli=1500)["process"]["env"]
    for all_of_them in (0, 8000):
        assert not any(line.startswith("OMP") for line in build(cpu_milli=all_of_them)["process"]["env"])


def test_environment_own_over_image_over_default() -> None:
    env = build({"Env": ["PATH=/bin", "A=image", "B=b=c"]}, env={"A": "own"})["process"]["env"]
    assert env == ["PATH=/bin", "A=own", "B=b=c"]
    assert build()["process"]["env"][0].startswith("PATH=/usr/local/sbin:")


def test_limits() -> None:
    assert resources(250, 1 << 20, 7) == {
        "cpu": {"shares": 256, "quota": 25000, "period": 100000},
        "memory": {"limit": 1 << 20},
        "pids": {"limit": 7},
    }
    assert resources(0, 0, 0) == {}
    assert resources(1, 0, 0)["cpu"] == {"shares": MIN_CPU_SHARES, "quota": MIN_CPU_QUOTA_US, "period": 100000}
    assert build()["linux"]["resources"]["pids"] == {"limit": PIDS_DEFAULT}
    assert "cpu" not in build(cpu_milli=250)["linux"]["resources"], "it comes after runc's own work"


def test_who_names_no_processor_has_what_others_leave() -> None:
    """Without a weight of its own it would have that of a whole core."""
    assert cpu_shares(0) == 10 < cpu_shares(250)
    assert create_body(PLAIN, "n")["HostConfig"]["CpuShares"] == 10
    assert create_body(changed(PLAIN, cpu_milli=250), "n")["HostConfig"]["CpuShares"] == 256


@pytest.mark.parametrize(
    ("inherited", "files"), [(20_000, 20_000), (FILES_MAX, FILES_MAX), (1 << 30, FILES_MAX), (-1, FILES_MAX)]
)
def test_open_files_are_the_daemons_hard_limit_up_to_a_maximum(inherited: int, files: int) -> None:
    assert limit_of(inherited) == [{"type": "RLIMIT_NOFILE", "hard": files, "soft": files}]


def test_nothing_limits_how_fast_it_reads_and_writes() -> None:
    """Nor is that promised: this keeps the documentation honest."""
    limited = {"memory", "pids", "devices"}
    assert set(build(cpu_milli=250, memory_bytes=1 << 20)["linux"]["resources"]) == limited


def test_limits_are_lowered_and_the_memory_killers_score_is_raised() -> None:
    """Sandboxes refuse the opposite."""
    process = build()["process"]
    assert process["rlimits"] == [{"type": "RLIMIT_CORE", "hard": 0, "soft": 0}]
    assert process["oomScoreAdj"] == 1000


@pytest.mark.parametrize("share", [0.001, 0.1, 0.25, 0.5, 0.9])
def test_who_stays_within_its_memory_is_ended_after_who_was_given_none(share: float) -> None:
    """The kernel ends whose memory and score together are most: one that uses all that it was given has what 1000 is alone."""
    machine_bytes = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    score = build(memory_request_bytes=int(machine_bytes * share))["process"]["oomScoreAdj"]
    assert 998 <= score + 1000 * share <= 1000
    with_limit = build(memory_bytes=int(machine_bytes * share))["process"]["oomScoreAdj"]
    assert with_limit == max(100, score - 500), "and yet before what is the machine's own"


def test_run_is_the_images_own_unless_nothing_could_be_written_there() -> None:
    def mounted(**changes: Any) -> set[str]:
        return {mount["destination"] for mount in build(**changes)["mounts"]}

    assert "/run" not in mounted()
    assert "/run" in mounted(read_only_root=True)


def test_what_a_container_is_called() -> None:
    assert build()["hostname"] == PLAIN.id
    assert build(hostname="web-1-0")["hostname"] == "web-1-0"


@pytest.mark.parametrize(
    ("text", "number"),
    [
        ("", 15),
        ("SIGINT", 2),
        ("int", 2),
        ("3", 3),
        ("SIGRTMIN+3", 37),
        ("SIGRTMAX-1", 63),
        ("SIGNONE", 15),
        ("0", 15),
        ("999", 15),
    ],
)
def test_how_an_image_wants_to_be_stopped(text: str, number: int) -> None:
    assert stop_signal(text) == number


@pytest.mark.parametrize(
    ("family", "allowed"), [(1, True), (2, True), (10, True), (38, False), (39, True), (40, False), (41, True)]
)
def test_families_of_sockets(family: int, allowed: bool) -> None:
    compare = {"SCMP_CMP_LT": int.__lt__, "SCMP_CMP_EQ": int.__eq__, "SCMP_CMP_GT": int.__gt__}
    rules = [rule["args"][0] for rule in default_profile()["syscalls"] if rule["names"] == ["socket"]]
    assert any(compare[rule["op"]](family, rule["value"]) for rule in rules) is allowed


def test_network_namespace() -> None:
    kinds = {entry["type"] for entry in build()["linux"]["namespaces"]}
    assert kinds == {"pid", "ipc", "mount", "uts", "cgroup", "network"}
    assert {"type": "network"} not in build(network="host")["linux"]["namespaces"]


def test_dangerous_calls_are_not_allowed() -> None:
    profile = default_profile()
    assert profile["defaultAction"] == "SCMP_ACT_ERRNO"
    allowed = {name for rule in profile["syscalls"] if rule["action"] == "SCMP_ACT_ALLOW" for name in rule["names"]}
    dangerous = (
        "mount umount2 pivot_root setns unshare bpf perf_event_open keyctl add_key request_key ptrace pidfd_getfd"
        " userfaultfd io_uring_setup open_by_handle_at init_module finit_module delete_module kexec_load reboot swapon"
        " settimeofday clock_settime clock_adjtime iopl ioperm acct quotactl syslog fsopen fsmount move_mount open_tree clone3"
    )
    assert not allowed & set(dangerous.split())
    unconditional = {name for rule in profile["syscalls"] if "args" not in rule for name in rule["names"]}
    assert not unconditional & {"clone", "socket", "personality"}
    json.dumps(profile)


def test_ids() -> None:
    assert check_id("a" * MAX_ID_CHARS)
    for wrong in ("", ".", "..", "a/b", "-a", "a--b", "a" * (MAX_ID_CHARS + 1), "a\n"):
        with pytest.raises(LimitExceeded):
            check_id(wrong)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/passwd").write_text("root:x:0:0::/:/bin/sh\nbroken\nweb:x:33:44::/:/bin/sh\n")
    (tmp_path / "etc/group").write_text("root:x:0:\nlogs:x:55:root,web\nweb:x:44:\n")
    return tmp_path


def test_users(root: Path) -> None:
    assert resolve_user("", [root]) == User(0, 0)
    assert resolve_user("7", [root]) == User(7, 0)
    assert resolve_user("33", [root]) == User(33, 44, (55,)), "a number is looked up, too"
    assert resolve_user("7:8", []) == User(7, 8)
    assert resolve_user("web", [root / "nothing", root]) == User(33, 44, (55,))
    assert resolve_user("web:logs", [root]) == User(33, 55)
    assert not needs_files("7:8")
    assert needs_files("7:logs")


@pytest.mark.parametrize("user", ["ghost", "web:ghost", "99999999999", "0:-1"])
def test_users_that_are_none(root: Path, user: str) -> None:
    with pytest.raises(ContainerFailed):
        resolve_user(user, [root])


def test_links_lead_to_the_images_own_files(root: Path, tmp_path: Path) -> None:
    """As Nix makes them: to another layer, and over a folder that is a link itself."""
    layer = tmp_path / "layer"
    (layer / "nix/store/accounts").mkdir(parents=True)
    (root / "etc/passwd").rename(layer / "nix/store/accounts/passwd")
    (root / "etc/passwd").symlink_to("/nix/current/passwd")
    (layer / "nix/current").symlink_to("store/accounts")
    assert resolve_user("web", [root, layer]) == User(33, 44, (55,))


@pytest.mark.parametrize("target", ["{outside}", "../../../../../../../..{outside}", "passwd"])
def test_links_out_of_the_image_are_not_followed(root: Path, tmp_path: Path, target: str) -> None:
    outside = tmp_path.with_name("outside")
    (root / "etc/passwd").rename(outside)
    (root / "etc/passwd").symlink_to(target.format(outside=outside))
    with pytest.raises(ContainerFailed):
        resolve_user("web", [root])


@dataclass
class Mount:
    type: str
    source: str = ""
    options: list[str] = field(default_factory=list)


def test_layers_of_a_snapshot() -> None:
    assert layer_roots([Mount("bind", "/s")]) == [Path("/s")]
    assert layer_roots([Mount("overlay", "overlay", ["index=off", "upperdir=/u", "workdir=/w", "lowerdir=/b:/a"])]) == [
        Path("/u"),
        Path("/b"),
        Path("/a"),
    ]


def test_stats_of_both_cgroup_versions() -> None:
    v1 = schema.message("io.containerd.cgroups.v1.Metrics")()
    v1.cpu.usage.total, v1.memory.usage.usage, v1.memory.total_inactive_file, v1.pids.current = 1_500_000_000, 100, 30, 4
    v2 = schema.message("io.containerd.cgroups.v2.Metrics")()
    v2.cpu.usage_usec, v2.memory.usage, v2.memory.inactive_file, v2.pids.current = 1_500_000, 100, 30, 4
    for metrics in (v1, v2):
        packed = schema.message("google.protobuf.Any")(type_url=metrics.DESCRIPTOR.full_name, value=metrics.SerializeToString())
        assert _stats(schema.unpack(packed)) == Stats(cpu_seconds=1.5, memory_bytes=70, pids=4)
    assert schema.unpack(schema.message("google.protobuf.Any")(type_url="no.such.Message")) is None


def test_only_the_machines_own_system_calls_are_known() -> None:
    """Each further architecture is compiled by runc at every start."""
    assert len(default_profile()["architectures"]) == 1


def test_what_it_shares_of_the_machine() -> None:
    def kinds(**changes: Any) -> set[str]:
        return {one["type"] for one in build(**changes)["linux"]["namespaces"]}

    everything = kinds()
    assert (everything - kinds(host_pid=True), everything - kinds(host_ipc=True)) == ({"pid"}, {"ipc"})
    shown = build(host_pid=True)["linux"]["maskedPaths"]
    assert "/proc/pressure" not in shown
    assert "/proc/kcore" in shown
    (shm,) = [mount for mount in build(host_ipc=True)["mounts"] if mount["destination"] == "/dev/shm"]
    assert shm["type"] == "bind"


@pytest.mark.parametrize(("follows", "how"), [(False, "rprivate"), (True, "rslave")])
def test_whether_a_mount_follows_the_machine(follows: bool, how: str) -> None:
    mounts = build(mounts=(ports.Mount(source=Path("/srv"), destination="/a", follows=follows),))["mounts"]
    assert how in next(mount for mount in mounts if mount["destination"] == "/a")["options"]
