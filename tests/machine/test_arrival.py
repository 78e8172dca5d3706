"""A machine that has just joined by the manual. These tests come first: no container has run yet."""

from tests.machine.disk import DEBIAN, NEWER_KERNEL
from tests.machine.member import Member, soon
from tests.machine.programs import container, deployment, pid_of, pods


def test_the_doctor_finds_no_fault_and_names_a_kernel_where_one_is_needed(joined: Member) -> None:
    checks = joined.doctor()
    assert [one for one in checks.values() if one["state"] not in ("ok", "warn")] == []
    assert "apparmor" in checks, checks["containers"]
    assert (checks["apparmor"]["state"], checks["LimitsEnforced"]["state"]) == ("ok", "ok")
    if joined.guest.has_user_namespaces:
        assert checks["containers"]["state"] == "ok"
    else:
        assert NEWER_KERNEL[DEBIAN] in checks["containers"]["todo"]


def test_the_limits_of_all_containers_are_set_before_the_first(joined: Member) -> None:
    files = "pids.max memory.swap.max /proc/sys/kernel/threads-max"
    processes, swap, threads = map(int, joined.guest.run(f"cd /sys/fs/cgroup/veil; cat {files}").split())
    assert (processes, swap) == (threads * 75 // 100, 0)


def test_a_stranger_is_not_the_machines_root_unless_the_operator_says_so(joined: Member) -> None:
    guest, stranger = joined.guest, joined.stranger
    stranger.apply(deployment(container("early")))
    if guest.has_user_namespaces:
        pid = soon(lambda: pid_of(guest, "early"), "it runs")
        assert guest.run(f"stat -c %u /proc/{pid}") != "0"
    else:
        soon(lambda: [pod["status"].get("reason") for pod in pods(stranger, "early")] == ["NoNodeFits"], "it is refused")
        assert not pid_of(guest, "early")
    stranger.veil("delete", "deployment", "early")
