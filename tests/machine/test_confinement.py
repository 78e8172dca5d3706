"""What a stranger's container cannot do under cgroup v2 and AppArmor, on a machine with swap."""

from tests.machine.member import Member, soon
from tests.machine.programs import STAY, cgroup_of, container, counters, deployment, notes, pid_of, pods, running

PROFILE = "veil-container (enforce)"


def test_a_container_and_a_shell_in_it_have_veils_profile(member: Member) -> None:
    assert member.guest.run(f"cat /proc/{pid_of(member.guest, 'diary')}/attr/current") == PROFILE
    assert member.stranger.shell("diary", "cat /proc/self/attr/current") == PROFILE
    assert "Permission denied" in member.stranger.shell("diary", "cat /proc/kcore 2>&1; true")


def test_a_container_sees_its_own_memory(member: Member) -> None:
    assert member.stranger.shell("diary", "grep MemTotal /proc/meminfo").split()[1] == str(32 << 10)


def test_the_process_that_serves_instances_has_limits(member: Member) -> None:
    assert member.guest.run("cd /sys/fs/cgroup/veil/services; cat memory.max pids.max").split() == [str(512 << 20), "256"]


def test_a_container_over_its_memory_is_killed_despite_swap_and_its_owner_learns_why(member: Member) -> None:
    def killed() -> dict | None:
        found = {
            one["name"]: one for pod in pods(member.stranger, "modest") for one in pod["status"].get("containerStatuses", ())
        }
        return found if found["hungry"].get("lastState") and found["hungry"]["restartCount"] else None

    assert member.guest.run("swapon --noheadings")
    hungry = container("hungry", "sleep 10; exec dd if=/dev/zero of=/dev/null bs=64M count=1")
    with running(member.stranger, deployment(container("modest"), hungry)):
        statuses = soon(killed, "it is restarted")
        ended = statuses["hungry"]["lastState"]["terminated"]
        assert (ended["reason"], ended["exitCode"], statuses["modest"]["restartCount"]) == ("OOMKilled", 137, 0)
        soon(lambda: "OOMKilled" in member.stranger.veil("get", "events"), "an event says so")
    warnings = member.guest.run("journalctl --no-pager -u veil-node -p warning")
    assert "ran out of memory" in warnings
    assert " INFO " not in warnings


def test_a_container_at_its_limit_of_processes_hinders_no_other(member: Member) -> None:
    guest = member.guest
    forks = container("forks", f"mkfifo /tmp/never; (while :; do : < /tmp/never & done); {STAY}", memory="1500Mi", cpu="1")
    with running(member.stranger, deployment(forks)):
        cgroup = cgroup_of(guest, "forks")
        soon(lambda: counters(guest, f"{cgroup}/pids.events")["max"], "the kernel refuses a process")
        assert guest.run(f"cat {cgroup}/pids.peak") == "4096"
        assert member.stranger.shell("diary", "cat /data/log").split() == notes()
    soon(lambda: not guest.succeeds(f"test -d {cgroup}"), "its processes are gone")


def test_a_limit_that_the_kernel_does_not_have_is_a_condition(member: Member) -> None:
    file = f"{cgroup_of(member.guest, 'diary')}/pids.max"
    member.guest.run(f"echo max > {file}")
    assert "processes" in soon(lambda: member.unmet().get("LimitsEnforced"), "the node notices")
    member.guest.run(f"echo 4096 > {file}")
    soon(lambda: "LimitsEnforced" not in member.unmet(), "the condition holds again")
