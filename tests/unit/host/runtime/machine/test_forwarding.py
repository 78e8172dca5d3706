"""Which programs the node runs to see that iptables and firewalld let its Instances pass."""

from ipaddress import IPv4Network

import pytest

from veil.host.runtime.machine import forwarding

LISTING = """\
-P FORWARD DROP
-A INPUT -s 10.9.0.0/24 -p udp -m udp --dport 53 -j ACCEPT
-A INPUT -s 10.9.0.0/24 -p tcp -m tcp --dport 53 -j ACCEPT
-A FORWARD -d 10.9.0.0/24 -j ACCEPT
-A FORWARD -s 10.9.0.0/24 -j ACCEPT
"""


@pytest.mark.parametrize(
    ("listing", "has_firewalld", "expected"),
    [
        (LISTING, False, ["-S"]),
        (LISTING.replace("FORWARD -d", "OUTPUT -d"), False, ["-S", "-C", "-I"]),
        (None, False, ["-S", *["-C", "-I"] * 4]),
        (LISTING, True, ["-S", "nft", "firewall-cmd"]),
    ],
    ids=["all there", "one missing", "no listing", "firewalld"],
)
async def test_only_what_is_missing_costs_more_than_one_program(
    monkeypatch: pytest.MonkeyPatch, listing: str | None, has_firewalld: bool, expected: list[str]
) -> None:
    asked = []

    async def ask(*command: str) -> str | None:
        asked.append(command[3] if command[0] == "iptables" else command[0])
        return {"-S": listing, "nft": "goto filter_FWD_public"}.get(asked[-1])

    monkeypatch.setattr(forwarding, "_ask", ask)
    monkeypatch.setattr(forwarding, "may_have_table", lambda name: has_firewalld)
    await forwarding.let_pass(IPv4Network("10.9.0.0/24"), [53])
    assert asked == expected
