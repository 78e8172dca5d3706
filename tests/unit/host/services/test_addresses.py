"""Services and their replicas keep their addresses while they exist, and free them when they go."""

from ipaddress import IPv4Network
from pathlib import Path

import pytest

from veil.base.types import ClusterId
from veil.host.services.addresses import AddressBook
from veil.host.services.state import Service
from veil.host.services.supervisor import CarrierSupervisor


def test_a_full_pool_refuses_a_name_until_a_service_goes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.services.addresses.POOL", IPv4Network("198.18.0.0/30"))
    book = AddressBook(before := {"a/db": "198.18.0.1", "a/db/db-0": "198.18.0.2"})
    with pytest.raises(ValueError, match="3 services"):
        book.update(["a/x", "a/y", "a/z"], ["a/db"])
    assert book.addresses.keys() == {"a/db", "a/db/db-0"}
    book.update(["a/x", "a/y"], ["a/db"])
    assert book.addresses.keys() == {"a/x", "a/y"}
    assert set(book.addresses.values()) == set(before.values())
    assert before.keys() == {"a/db", "a/db/db-0"}, "a reader's dictionary stays as it was"


def test_addresses_follow_the_services_after_a_restart_and_a_failed_write(tmp_path: Path) -> None:
    def learn(carrier: CarrierSupervisor, names: str) -> None:
        services = [Service(namespace="a", name=name, ports=()) for name in names]
        carrier.learn(cluster=ClusterId(b""), members=(), spaces=(), services=services, peer_addresses=())

    (directory := tmp_path / "node").mkdir()
    learn(CarrierSupervisor(directory, address="", listen="", cgroup=""), "wx")
    restarted = CarrierSupervisor(directory, address="", listen="", cgroup="")
    away = directory.rename(tmp_path / "away")
    with pytest.raises(FileNotFoundError):
        learn(restarted, "y")
    away.rename(directory)
    learn(restarted, "xz")
    assert restarted.addresses.keys() == {"a/x", "a/z"}
