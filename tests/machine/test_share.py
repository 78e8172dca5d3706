"""The operator lends a share, and a stranger sees only that: under cgroup v2, AppArmor and the systemd unit."""

import re
from collections.abc import Iterator

import pytest

from tests.integration.runtime.guests.guest_readings import LOAD, READ_ALL, assert_own_use, changes, parse
from tests.machine.guest import kernels
from tests.machine.member import Member, soon
from tests.machine.programs import cgroup_of, container, deployment, pid_of, ready, running
from tests.total_memory import CUT_TOTAL

MEMORY_BYTES, DISK_BYTES = 1 << 30, 2 << 30
GUESTS = "/sys/fs/cgroup/veil/guests"
ANSWERING = "/sys/fs/cgroup/veil/answers/veil/cgroup.procs"

ASKS = (
    "trap 'free -b > /dev/shm/new; mv /dev/shm/new /dev/shm/answer' USR1; trap exit TERM; sleep 100000 & while :; do wait; done"
)
TOLD = {"name": "MEMORY", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory"}}}

OWN_TRAFFIC = re.compile(r"/proc/(1/)?net/(dev|netstat|rt6_stats|snmp6?|dev_snmp6/.*)|/sys/devices/virtual/net/.*/statistics/.*")
"""A new link sends a few packets by itself."""


@pytest.fixture(scope="module")
def lender(member: Member) -> Iterator[Member]:
    """It runs a stranger's container without limits."""
    member.guest.run(f"veil lend cpu=1,memory={MEMORY_BYTES},disk={DISK_BYTES}")
    soon(lambda: member.guest.succeeds("mountpoint $VEIL_DIR/share"), "the guests' file system is mounted")
    with running(member.stranger, deployment(container("curious", ASKS, resources={}, env=[TOLD]), volume={"emptyDir": {}})):
        yield member
    member.guest.run("veil lend whatever-is-free")


def first_process_sees(member: Member) -> int:
    """Returns the memory that sysinfo(2) gives to a child of the container's first process. Needs no node."""
    pid = pid_of(member.guest, "curious")
    answer = f"/proc/{pid}/root/dev/shm/answer"
    member.guest.run(f"rm -f {answer}; kill -USR1 {pid}")
    return int(soon(lambda: member.guest.attempt(f"<{answer} {CUT_TOTAL}").stdout, "it is answered"))


def assert_load_is_hidden(member: Member) -> None:
    guest = member.guest
    guest.write("/root/load.py", LOAD)
    before = parse(member.stranger.shell("curious", READ_ALL))
    guest.run("systemd-run --unit=load -p Nice=19 -p CPUWeight=1 -p StandardOutput=file:/run/load python3 /root/load.py /var/lib")
    try:
        soon(lambda: guest.succeeds("grep loaded /run/load"), "the machine is loaded")
        after = parse(member.stranger.shell("curious", READ_ALL))
    finally:
        guest.run("systemctl stop load; rm /run/load")
    assert {name: lines for name, lines in changes(before, after).items() if not OWN_TRAFFIC.fullmatch(name)} == {}
    assert_own_use(after, MEMORY_BYTES)
    sizes = {name: int(text.split()[0]) * 4096 for name, text in after.items() if name.startswith("statfs")}
    assert DISK_BYTES * 0.9 < sizes["statfs /"] == sizes["statfs /data"] == max(sizes.values()) <= DISK_BYTES
    assert sizes.get("statfs /dev/null", 0) == 0, "it is a mount only in a user namespace"
    assert after["nproc"] == guest.run("nproc").strip()


def test_guests_have_a_cgroup_of_the_shares_size(lender: Member) -> None:
    assert all(cgroup_of(lender.guest, name).startswith(GUESTS) for name in ("diary", "curious"))
    limits = lender.guest.run(f"cd {GUESTS}; cat memory.max memory.swap.max cpu.max")
    assert limits.split() == [str(MEMORY_BYTES), "0", "100000", "100000"]
    assert lender.stranger.shell("curious", "echo $MEMORY") == str(MEMORY_BYTES)
    assert "LimitsEnforced" not in lender.unmet()


def test_nothing_that_a_guest_reads_follows_the_machines_load(lender: Member) -> None:
    assert_load_is_hidden(lender)


def test_a_guest_is_answered_while_the_node_is_stopped_and_the_answering_processes_are_killed(lender: Member) -> None:
    guest, pid = lender.guest, pid_of(lender.guest, "curious")
    guest.run(f"kill -KILL $(cat {ANSWERING})")
    assert first_process_sees(lender) == MEMORY_BYTES
    soon(lambda: len(guest.run(f"cat {ANSWERING}").split()) == 2, "both run again")
    guest.run("systemctl stop veil-node")
    try:
        guest.run(f"for pid in $(cat {ANSWERING}); do grep -q keeper /proc/$pid/cmdline || kill -KILL $pid; done")
        assert first_process_sees(lender) == MEMORY_BYTES
    finally:
        guest.run("systemctl start veil-node")
    lender.wait_until_ready()
    soon(lambda: str(MEMORY_BYTES) in lender.stranger.attempt("exec", "workload/curious", "--", "free", "-b").stdout, "an exec")
    assert pid_of(guest, "curious") == pid


def test_the_same_holds_after_a_reboot_into_the_newest_kernel(lender: Member) -> None:
    guest = lender.guest
    guest.shut_down()
    guest.kernel = kernels()[-1]
    guest.boot()
    lender.wait_until_ready()
    soon(lambda: pid_of(guest, "curious") and pid_of(guest, "diary") and ready(lender.stranger, "curious"), "both run again")
    soon(lambda: lender.stranger.attempt("exec", "workload/curious", "--", "true").returncode == 0, "an exec")
    assert_load_is_hidden(lender)
