"""A program finds its data again after the machine was off, or waits for it."""

from tests.machine.guest import kernels
from tests.machine.member import CLAIMS, Member, soon
from tests.machine.programs import notes, pid_of, pods, ready

SLOW_DISK = """
[Unit]
DefaultDependencies=no
Before=var-lib-veil-claims.mount
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'until [ -e /run/spun-up ]; do sleep 1; done'
[Install]
RequiredBy=var-lib-veil-claims.mount
"""


def test_a_program_waits_while_its_claims_disk_is_missing(member: Member) -> None:
    guest, before = member.guest, notes()
    guest.run(f"""
        systemctl stop veil-node veil-containers; umount {CLAIMS}
        sed -i.whole /vdb/d /etc/fstab; systemctl daemon-reload; systemctl start veil-node
    """)
    soon(lambda: [pod["status"].get("reason") for pod in pods(member.stranger, "diary")] == ["VolumeUnavailable"], "it waits")
    assert (guest.run(f"ls -A {CLAIMS}"), pid_of(guest, "diary")) == ("", "")
    guest.run("mv /etc/fstab.whole /etc/fstab; systemctl daemon-reload; mount -a")
    assert notes() == [*before, "preStop", "stopped", "started"]


def test_after_a_power_cut_the_node_waits_for_a_late_disk(member: Member) -> None:
    guest, before = member.guest, notes()
    guest.write("/etc/systemd/system/slow-disk.service", SLOW_DISK)
    guest.run("systemctl enable slow-disk; sync -f /etc")
    guest.cut_power()
    guest.boot()
    guest.run("systemctl start containerd network-online.target")
    assert guest.attempt("systemctl is-active veil-node").stdout == "inactive\n"
    guest.run("touch /run/spun-up; systemctl disable slow-disk")
    assert notes() == [*before, "started"]


def test_a_shutdown_stops_containers_in_good_order_and_the_newest_kernel_takes_root_from_them(member: Member) -> None:
    guest, before = member.guest, notes()
    guest.shut_down()
    guest.kernel = kernels()[-1]
    guest.boot()
    assert notes() == [*before, "preStop", "stopped", "started"]
    assert guest.run(f"stat -c %u /proc/{pid_of(guest, 'diary')}") != "0"
    member.wait_until_ready()
    soon(lambda: ready(member.stranger, "diary"), "its owner sees it")
    assert member.stranger.shell("diary", "id -u; cat /proc/self/attr/current") == "0\nveil-container (enforce)"
    assert 'profile="veil-container"' not in guest.run("journalctl --no-pager _TRANSPORT=kernel | grep DENIED || true")
