"""Addresses in the files of the plugin host-local. ``tests/integration/agent/test_links.py`` tests that they agree."""

from concurrent.futures import ThreadPoolExecutor
from ipaddress import IPv4Network
from pathlib import Path

import pytest

from veil.errors import ContainerFailed
from veil.host.runtime.machine.leases import Leases


def test_an_address_is_used_again_only_after_all_others_of_its_half(tmp_path: Path) -> None:
    leases = Leases(tmp_path / "new", IPv4Network("10.88.0.0/29"))
    assert [str(leases.take(id)) for id in "ab"] == ["10.88.0.2", "10.88.0.3"]
    leases.give_back("a")
    assert [str(leases.take(id)) for id in "cdef"] == ["10.88.0.4", "10.88.0.2", "10.88.0.5", "10.88.0.6"]
    with pytest.raises(ContainerFailed, match=r"all addresses of 10\.88\.0\.0/29 are taken"):
        leases.take("g")


@pytest.mark.parametrize("own_count", [0, 1, 126])
def test_a_guests_address_does_not_count_the_owners_containers(tmp_path: Path, own_count: int) -> None:
    leases = Leases(tmp_path, IPv4Network("10.88.0.0/24"))
    leases.take("first")
    for number in range(own_count):
        leases.take(f"own-{number}", own=True)
    assert str(leases.take("second")) == "10.88.0.3"


def test_only_its_own_address_is_given_back(tmp_path: Path) -> None:
    leases = Leases(tmp_path / "new", IPv4Network("10.88.0.0/24"))
    leases.give_back("a")
    for id in ("a", "ab"):
        leases.take(id)
    leases.give_back("a")
    assert (leases.held_by("a"), leases.held_by("ab")) == ([], ["10.88.0.3"])


@pytest.mark.parametrize("last", [b"", b"\xff", b"10.88.0.254", b"10.1.0.7", b"192.168.100.100"])
def test_it_begins_at_the_start_after_the_end_and_after_what_is_not_of_the_subnet(tmp_path: Path, last: bytes) -> None:
    (tmp_path / "last_reserved_ip.0").write_bytes(last)
    assert str(Leases(tmp_path, IPv4Network("10.88.0.0/24")).take("a")) == "10.88.0.2"
    assert (tmp_path / "last_reserved_ip.0").read_text() == "10.88.0.2"


def test_threads_get_different_addresses(tmp_path: Path) -> None:
    leases = Leases(tmp_path, IPv4Network("10.88.0.0/24"))
    with ThreadPoolExecutor(4) as threads:
        assert len(set(threads.map(leases.take, map(str, range(40))))) == 40
