"""Which servers a GitSource may be read from, decided from values alone: nothing here is resolved or connected to."""

import re

import pytest

from veil.base.outbound.hosts import ANYWHERE, Hosts
from veil.base.outbound.servers import Server
from veil.base.settings.values import hosts
from veil.errors import Forbidden

OWN = [
    "127.0.0.1",
    "127.9.9.9",
    "0.0.0.0",
    "::",
    "::1",
    "::ffff:127.0.0.1",
    "64:ff9b::7f00:1",
    "2002:7f00:1::",
    "169.254.169.254",
    "fe80::1%eth0",
    "fd00:ec2::254",
    "100.100.100.200",
    "224.0.0.1",
]
PRIVATE = ["10.1.2.3", "172.16.0.9", "192.168.0.9", "100.64.0.9", "fd12::7", "::ffff:10.1.2.3", "64:ff9b::a01:203"]
PUBLIC = ["93.184.215.14", "2606:2800:21f::7", "::ffff:93.184.215.14"]


@pytest.mark.parametrize(
    ("hosts", "admitted"), [(Hosts(), PUBLIC), (Hosts(private=True), PRIVATE + PUBLIC), (ANYWHERE, OWN + PRIVATE + PUBLIC)]
)
def test_what_is_allowed_by_default(hosts: Hosts, admitted: list[str]) -> None:
    assert [address for address in OWN + PRIVATE + PUBLIC if hosts.admits(Server("git.example.org"), address)] == admitted


@pytest.mark.parametrize(
    ("entry", "name", "address", "admitted"),
    [
        ("git.example.org", "git.example.org", "10.0.0.1", True),
        ("git.example.org", "Git.Example.org.", "10.0.0.1", True),
        ("git.example.org", "evil-git.example.org", "10.0.0.1", False),
        ("*.example.org", "git.example.org", "10.0.0.1", True),
        ("*.example.org", "example.org", "10.0.0.1", False),
        ("*.example.org", "evilexample.org", "10.0.0.1", False),
        ("10.0.0.0/8", "git.example.org", "10.0.0.1", True),
        ("10.0.0.0/8", "git.example.org", "::ffff:10.0.0.1", True),
        ("10.0.0.0/9", "git.example.org", "10.128.0.1", False),
        ("10.0.0.0/8", "git.example.org", "fd12::7", False),
        ("localhost", "localhost", "127.0.0.1", True),
        ("127.0.0.1", "localhost", "127.0.0.1", True),
        ("127.0.0.1", "localhost", "127.0.0.2", False),
    ],
)
def test_what_is_listed_is_allowed_too(entry: str, name: str, address: str, admitted: bool) -> None:
    listing = Hosts((entry, "other.example.org"))
    assert listing.admits(Server(name), address) == admitted
    assert listing.admits(Server(name), PUBLIC[0]), "a list takes nothing away"


def test_of_several_addresses_those_that_are_allowed() -> None:
    answers = [("10.1.2.3", 1), (PUBLIC[0], 2)]
    assert Hosts().allowed(Server("git.example.org"), answers) == [2]
    with pytest.raises(Forbidden, match=r"^git\.example\.org is not a public server") as refused:
        Hosts().allowed(Server("git.example.org"), answers[:1])
    (value,) = re.findall(r"VEIL_GIT_HOSTS=([^ ,]+)", refused.value.hint)
    assert Hosts(hosts(value)).allowed(Server("git.example.org"), answers) == [1, 2], "what the message says is enough"
    assert Hosts().allowed(Server("git.example.org"), []) == []


def test_a_server_that_is_named_by_its_address() -> None:
    Hosts().check_address(Server("git.example.org"))
    Hosts().check_address(Server(PUBLIC[0]))
    with pytest.raises(Forbidden):
        Hosts().check_address(Server("127.0.0.1"))


def test_the_setting_takes_what_can_be_meant() -> None:
    assert hosts("git.example.org, *.example.com,10.0.0.0/8,::1,*") == (
        "git.example.org",
        "*.example.com",
        "10.0.0.0/8",
        "::1",
        "*",
    )
    assert hosts("") == ()
    for wrong in ("https://git.example.org", "git.example.org:443", "10.0.0.0/99", "git.*", "example.org/shop"):
        with pytest.raises(ValueError, match=r"."):
            hosts(wrong)
