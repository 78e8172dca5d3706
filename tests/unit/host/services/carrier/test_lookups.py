"""Where an address leads, for whom, and which replica is tried first."""

import random
from ipaddress import IPv4Address

import pytest
from msgspec import structs

from veil.base.types import Generation, ReplicaKey
from veil.host.services.addresses import POOL, AddressBook
from veil.host.services.carrier.lookups import HostPort, Lookups, ReplicaPort
from veil.host.services.carrier.outgoing import in_order
from veil.host.services.policies import ConnectionSource
from veil.host.services.state import CarrierState, Replica, ServedInstance, Service, ServiceBackend, Space
from veil.model.wire.objects import object_id

DB = object_id("team-a", "db")
WEB, STRANGER = (
    ServedInstance(address=f"10.88.0.{number}", namespace=namespace, names=("web",), own=False, instance=f"i{number}")
    for number, namespace in ((2, "team-a"), (3, "team-b"))
)
HERE = ServedInstance(
    address="10.88.0.4",
    namespace="team-a",
    names=("db-1-0", "db"),
    own=False,
    instance=ReplicaKey(DB, Generation(1), 0).text,
    ports=(5432,),
)
READY = (Replica(b"p" * 32, 1, 0), Replica(b"q" * 32, 1, 1))
LOOKUPS = Lookups(
    CarrierState(
        served=(WEB, STRANGER, HERE),
        services=(
            Service(
                namespace="team-a",
                name="db",
                ports=(80, 5432),
                workloads=(ServiceBackend(name="db", object_id=DB, targets=(8080, 5432), ready=READY),),
            ),
        ),
        addresses={"team-a/db": "198.18.0.1", "team-a/db/db-1": "198.18.0.2", "team-a/gone": "198.18.0.3"},
    )
)
INSIDE = ConnectionSource("web")


def test_an_address_leads_to_all_replicas_or_to_one() -> None:
    whole, one = LOOKUPS.goal(WEB, "198.18.0.1", 5432), LOOKUPS.goal(WEB, "198.18.0.2", 5432)
    assert whole is not None
    assert one is not None
    keys = [ReplicaKey(DB, Generation(1), number) for number in (0, 1)]
    assert whole.targets(80) == [ReplicaPort(READY[0].peer, keys[0], 8080), ReplicaPort(READY[1].peer, keys[1], 8080)]
    assert one.targets(5432) == [ReplicaPort(READY[1].peer, keys[1], 5432)]


@pytest.mark.parametrize(
    ("asker", "address", "port"),
    [(STRANGER, "198.18.0.1", 5432), (WEB, "198.18.0.1", 22), (WEB, "198.18.0.3", 5432), (WEB, "198.18.0.9", 5432)],
    ids=["another-namespace", "another-port", "gone", "nobody's"],
)
def test_what_leads_nowhere(asker: ServedInstance, address: str, port: int) -> None:
    assert LOOKUPS.goal(asker, address, port) is None


def test_a_replica_is_here_with_the_ports_that_it_lists() -> None:
    key = ReplicaKey(DB, Generation(1), 0)
    assert LOOKUPS.here(key, 5432, "TCP", INSIDE) == "10.88.0.4"
    assert LOOKUPS.here(key, 22, "TCP", INSIDE) == LOOKUPS.here(ReplicaKey(DB, Generation(2), 0), 5432, "TCP", INSIDE) == ""


def test_a_namespace_opens_unlisted_ports_to_its_own_alone() -> None:
    """As Redis' and RabbitMQ's members reach each other in Kubernetes."""
    key, space = ReplicaKey(DB, Generation(1), 0), Space(name="team-a", id=DB[:16], open=True)
    lookups = Lookups(structs.replace(LOOKUPS.state, spaces=(space,)))
    goal = lookups.goal(WEB, "198.18.0.1", 16379)
    assert goal is not None
    assert [target.port for target in goal.targets(16379)] == [16379, 16379]
    assert [target.port for target in goal.targets(80)] == [8080, 8080], "what the Service says of a port stays"
    assert lookups.here(key, 16379, "TCP", INSIDE) == lookups.here(key, 53, "UDP", INSIDE) == HERE.address
    assert lookups.goal(STRANGER, "198.18.0.1", 16379) is None
    assert lookups.here(key, 16379, "TCP", ConnectionSource(client="192.0.2.1")) == ""
    elsewhere = Lookups(structs.replace(LOOKUPS.state, spaces=(structs.replace(space, name="team-b"),)))
    assert (elsewhere.goal(WEB, "198.18.0.1", 16379), elsewhere.here(key, 16379, "TCP", INSIDE)) == (None, "")


def test_who_says_nothing_of_ports_is_reached_at_any() -> None:
    key = ReplicaKey(DB, Generation(1), 0)
    silent = Service(
        namespace="team-a", name="db", ports=(), workloads=(ServiceBackend(name="db", object_id=DB, targets=(), ready=READY[:1]),)
    )
    here = structs.replace(HERE, ports=())
    lookups = Lookups(CarrierState(served=(WEB, STRANGER, here), services=(silent,), addresses={"team-a/db": "198.18.0.1"}))
    goal = lookups.goal(WEB, "198.18.0.1", 3306)
    assert goal is not None
    assert goal.targets(3306) == [ReplicaPort(READY[0].peer, key, 3306)]
    assert lookups.here(key, 3306, "TCP", INSIDE) == here.address
    assert lookups.goal(STRANGER, "198.18.0.1", 3306) is None


def test_an_entrance_leads_to_its_service_and_a_port_to_one_alone() -> None:
    """Clients come in at its own ports, at others that stand for them, or not at all."""
    first, second, closed = (
        Service(
            namespace="team-a", name=name, ports=(80,), workloads=LOOKUPS.state.services[0].workloads, entrance=name != "closed"
        )
        for name in ("first", "second", "closed")
    )
    by_node = structs.replace(closed, name="by-node", node_ports=((30080, 80),))
    lookups = Lookups(CarrierState(services=(second, closed, first, by_node)))
    assert lookups.host_ports == {80: HostPort("team-a/first", 80), 30080: HostPort("team-a/by-node", 80)}
    for at, host_port in lookups.host_ports.items():
        goal = lookups.entered(at, host_port)
        assert goal is not None
        assert (f"team-a/{goal.service.name}", len(goal.targets(host_port.port))) == (host_port.service, 2)
    assert lookups.entered(80, HostPort("team-a/second", 80)) is None


def test_who_failed_comes_last_for_a_while() -> None:
    first, second = (ReplicaPort(one.peer, ReplicaKey(DB, Generation(1), one.replica), 80) for one in READY)
    avoided = {first: 10.0}
    assert all(in_order([first, second], avoided, 9.0) == [second, first] for _ in range(20))
    assert {in_order([first, second], avoided, 11.0)[0] for _ in range(100)} == {first, second}


def test_addresses_stay_and_are_nobody_elses() -> None:
    """A thousand of 131,070: some want the same one."""
    names = [f"team-a/{number}" for number in range(1000)]
    book = AddressBook({})
    book.update(names)
    first = book.addresses
    assert len(set(first.values())) == 1000
    assert all(IPv4Address(address) in POOL for address in first.values())
    shuffled = random.Random(1).sample(names, 500)
    book.update([*shuffled, "team-b/new"], {*names} - {*shuffled})
    later = book.addresses
    assert {name: later[name] for name in shuffled} == {name: first[name] for name in shuffled}
    assert len(later) == 501
