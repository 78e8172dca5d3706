"""Containers go on while the operator works on the machine."""

from collections.abc import Iterator

import pytest

from tests.machine.disk import LATER, typed
from tests.machine.member import CLAIMS, Member, soon
from tests.machine.programs import container, deployment, notes, pid_of, running
from tests.package.systems import OLDER

APT_S = 900
"""An emulated processor takes about ten minutes to install Veil or Docker."""


@pytest.fixture(autouse=True)
def _the_diary_goes_on(member: Member) -> Iterator[None]:
    before = pid_of(member.guest, "diary"), notes()
    yield
    member.wait_until_ready()
    assert (pid_of(member.guest, "diary"), notes()) == before


def inside_the_diary(member: Member, command: str) -> str:
    """Needs no node."""
    return member.guest.attempt(f"nsenter --mount --net --target {pid_of(member.guest, 'diary')} /bin/{command}").stdout


def by_name(member: Member) -> list[str]:
    return inside_the_diary(member, "timeout 20 wget -qO- http://diary/log").split()


def test_names_and_ports_answer_while_the_node_is_stopped(member: Member) -> None:
    soon(lambda: by_name(member), "its name is known")
    member.guest.run("systemctl stop veil-node; systemctl daemon-reload; systemctl restart containerd")
    assert by_name(member) == notes()
    member.guest.run("systemctl start veil-node")
    member.wait_until_ready()


def test_systemd_restarts_a_killed_node(member: Member) -> None:
    member.guest.run("kill -KILL $(systemctl show --value -p MainPID veil-node)")
    soon(lambda: member.guest.run("systemctl show --value -p NRestarts veil-node") == "1", "it is restarted")


def test_containers_resolve_outside_names_through_systemd_resolved(member: Member) -> None:
    """The address is a public one, because strangers are told no other."""
    member.guest.run("echo 93.184.215.14 outside.example.org >> /etc/hosts")
    soon(lambda: "93.184.215.14" in inside_the_diary(member, "nslookup outside.example.org."), "the name resolves")


def test_the_firewall_is_back_after_its_rules_were_flushed(member: Member) -> None:
    member.guest.run("systemctl start nftables")
    assert soon(lambda: by_name(member), "its name answers") == notes()


@pytest.mark.timeout(2 * APT_S)
def test_an_update_by_the_manual_replaces_the_node_alone(member: Member) -> None:
    assert "veil-node.service is back" in member.guest.run(f"{OLDER}; exec 2>&1\n{typed('install', 'Update')}", APT_S)


def test_the_node_reports_full_disks_and_works_again_when_they_have_room(member: Member) -> None:
    guest, fillers = member.guest, f"/var/filler {CLAIMS}/filler"
    guest.run(f"for file in {fillers}; do fallocate -l 30G $file || cat /dev/zero >> $file || true; done")
    try:
        soon(lambda: "DiskPressure" in str(member.unmet()), "the node notices")
        assert by_name(member) == notes()
    finally:
        guest.run(f"rm {fillers}")
    soon(lambda: "DiskPressure" not in str(member.unmet()), "the pressure is over")
    with running(member.operator, deployment(container("after"))):
        assert pid_of(guest, "after")


@pytest.mark.timeout(2 * APT_S)
def test_docker_and_ufw_can_be_installed_beside_it(member: Member) -> None:
    """Both stay, so the tests of reboots have them too."""
    script = f"""
        DEBIAN_FRONTEND=noninteractive apt-get install --no-download --no-install-recommends {LATER}
        ufw allow 22,4001,4002,6443/tcp; ufw --force enable; systemctl is-active docker
    """
    member.guest.run(script, APT_S)
    assert {"-P INPUT DROP", "-P FORWARD DROP"} <= set(member.guest.run("iptables -S").splitlines())
    assert soon(lambda: by_name(member), "its name answers") == notes()
