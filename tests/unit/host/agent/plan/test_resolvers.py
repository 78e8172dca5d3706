"""Whom containers ask for names."""

from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

import pytest

from veil.host.agent.plan.resolvers import PUBLIC, names_conf, resolv_conf, wishes_of

BEHIND = "nameserver 10.1.1.1\nsearch behind.example\n"


@pytest.mark.parametrize(
    ("machine", "servers"),
    [
        ("nameserver 127.0.0.53\noptions edns0 trust-ad\n", ["10.1.1.1"]),
        ("nameserver 10.2.2.2\n", ["10.2.2.2"]),
        ("nameserver 127.0.0.53\nnameserver 10.2.2.2\n", ["10.2.2.2"]),
        ("nameserver fe80::1%eth0\nnameserver ::1\n  nameserver 10.3.3.3 # the office's\nnameserver\n", ["10.3.3.3"]),
        ("nameserver 127.0.0.1\n", [*PUBLIC]),
        ("", [*PUBLIC]),
        (None, [*PUBLIC]),
    ],
)
def test_they_ask_whom_the_machine_asks(tmp_path: Path, machine: str | None, servers: list[str]) -> None:
    """systemd-resolved's own file counts only where the machine asks nobody else."""
    own, behind = tmp_path / "resolv.conf", tmp_path / "behind"
    behind.write_text(BEHIND)
    if machine is not None:
        own.write_text(machine)
    said = [line.split() for line in resolv_conf(own, behind).splitlines()]
    assert [words[1] for words in said if words[0] == "nameserver"] == servers


def test_the_rest_of_the_file_stays(tmp_path: Path) -> None:
    own = tmp_path / "resolv.conf"
    own.write_text(
        "# by hand\ndomain a.example\n\nnameserver ::1\nsearch a.example b.example\nnameserver 10.0.0.1\noptions ndots:2"
    )
    expected = "# by hand\ndomain a.example\nsearch a.example b.example\noptions ndots:2\nnameserver 10.0.0.1\n"
    assert resolv_conf(own, tmp_path / "none") == expected


def test_short_names_of_the_company_are_for_its_own_namespaces(tmp_path: Path) -> None:
    machine, gateway = tmp_path / "resolv.conf", IPv4Address("10.88.0.1")
    machine.write_text("nameserver 10.1.1.1\ndomain old.example\nsearch a.example b.example\noptions ndots:2\n")
    asked = "nameserver 10.88.0.1\nsearch shop.veil.internal"
    assert names_conf(gateway, "shop", own=True, machine=machine) == f"{asked} a.example b.example\n"
    assert names_conf(gateway, "shop", own=False, machine=machine) == f"{asked}\n"
    assert names_conf(gateway, "shop", own=True, machine=tmp_path / "none") == f"{asked}\n"


NODES = "nameserver 10.0.0.1\nsearch shop.veil\noptions ndots:5 edns0\n"


@pytest.mark.parametrize(
    ("template", "text"),
    [
        ({}, NODES),
        ({"dnsPolicy": "ClusterFirst"}, NODES),
        (
            {
                "dnsConfig": {
                    "nameservers": ["9.9.9.9", "10.0.0.1"],
                    "searches": ["a.example"],
                    "options": [{"name": "ndots", "value": "2"}, {"name": "rotate"}],
                }
            },
            "nameserver 10.0.0.1\nnameserver 9.9.9.9\nsearch shop.veil a.example\noptions ndots:2 edns0 rotate\n",
        ),
        ({"dnsPolicy": "None", "dnsConfig": {"nameservers": ["9.9.9.9"]}}, "nameserver 9.9.9.9\n"),
    ],
)
def test_what_a_template_wants_is_added_or_stands_alone(template: dict[str, Any], text: str) -> None:
    assert wishes_of(template).applied(NODES) == text


def test_programs_ask_three_servers_at_most() -> None:
    wishes = wishes_of({"dnsConfig": {"nameservers": ["9.9.9.1", "9.9.9.2", "9.9.9.3"]}})
    assert wishes.applied(NODES).count("nameserver") == 3
