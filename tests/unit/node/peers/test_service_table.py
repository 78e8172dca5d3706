"""The carrier's services start from what the node remembers, and follow the answers of home nodes."""

from veil.host.services.state import Replica, Service, ServiceBackend
from veil.model.wire.peers.services import NamedService, ServicesAnswer
from veil.node.peers.service_table import ServiceTable
from veil.node.peers.services import _HomeAnswer


def test_a_remembered_service_stays_until_an_answer_lacks_it() -> None:
    backend = ServiceBackend(name="db", object_id=b"", targets=(), ready=(Replica(b"peer", 1, 0),))
    table = ServiceTable("a", lambda _: {}, [Service(namespace="a", name="db", ports=(), workloads=(backend,), entrance=True)])
    table.open({})
    assert ([(one.name, one.entrance) for one in table.services], [*table.peers]) == ([("db", False)], [b"peer"])
    table.follow(())
    assert (len(table.services), len(table.peers)) == (0, 0)


def test_an_answer_with_repeated_and_unsorted_names_does_not_spoil_the_next() -> None:
    table = ServiceTable("a", lambda _: {}, ())
    for names in ("xxzy", "xy"):
        services = tuple(NamedService(name=name, ports=(), udp_ports=(), named=(), workloads=()) for name in names)
        table.follow(_HomeAnswer.from_message(ServicesAnswer(services=services, policies=None, ticket=None), None).services)
        assert [one.name for one in table.services] == sorted(set(names))
