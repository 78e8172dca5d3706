"""Who is told what. The answers' bytes are dnspython's."""

import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset
import pytest
from dns.message import Message

from veil.host.services.carrier.names import Names
from veil.host.services.state import ServedInstance

WEB = ServedInstance(address="10.88.0.2", namespace="team-a", names=("web-1-0", "web"), own=True)
DB0 = ServedInstance(address="10.88.0.3", namespace="team-a", names=("db-1-0", "db"), own=True)
DB1 = ServedInstance(address="10.88.0.4", namespace="team-a", names=("db-1-1", "db"), own=True)
OTHER = ServedInstance(address="10.88.0.5", namespace="team-b", names=("db-1-0", "db"), own=False)
NAMES = Names([WEB, DB0, DB1, OTHER])


def ask(name: str, asker: ServedInstance = WEB, kind: str = "A") -> Message | None:
    return NAMES.answer(dns.message.make_query(name, kind), asker.address)


def addresses(answer: Message | None) -> list[str]:
    assert answer is not None
    return sorted(record.address for records in answer.answer for record in records)


@pytest.mark.parametrize("name", ["db", "DB", "db.team-a", "db.team-a.veil.internal", "db.veil.internal"])
def test_each_form_of_a_name_leads_to_all_that_have_it(name: str) -> None:
    assert addresses(ask(name)) == ["10.88.0.3", "10.88.0.4"]
    assert addresses(ask("db-1-1")) == ["10.88.0.4"]


REPLICAS = {"team-a/db": "198.18.0.1", "team-a/db/db-0": "198.18.0.2", "team-a/nginx/web-1": "198.18.0.3"}


@pytest.mark.parametrize(
    ("name", "address"),
    [
        ("db", "198.18.0.1"),
        ("db.team-a.svc", "198.18.0.1"),
        ("db.team-a.svc.cluster.local", "198.18.0.1"),
        ("0.db.team-a", "198.18.0.2"),
        ("db-0.db", "198.18.0.2"),
        ("db-0.db.team-a.veil.internal", "198.18.0.2"),
        ("web-1.nginx.team-a.svc.cluster.local", "198.18.0.3"),
    ],
)
def test_services_and_their_replicas_have_kubernetes_names_as_well(name: str, address: str) -> None:
    question = dns.message.make_query(name, "A")
    assert addresses(Names([WEB], REPLICAS).answer(question, WEB.address)) == [address]
    foreign = Names([OTHER], REPLICAS).answer(question, OTHER.address)
    assert foreign is None or not {*addresses(foreign)} & {*REPLICAS.values()}


def test_a_name_is_its_namespaces_own() -> None:
    assert addresses(ask("db", OTHER)) == ["10.88.0.5"]
    assert ask("db.team-a", OTHER) is None, "as any name that is not ours"
    foreign = ask("db.team-a.veil.internal", OTHER)
    assert foreign is not None
    assert foreign.rcode() == dns.rcode.NXDOMAIN


def test_a_name_without_such_an_address_exists() -> None:
    """A program that asks for IPv6 first would give up at NXDOMAIN."""
    answer = ask("db", kind="AAAA")
    assert (addresses(answer), answer.rcode() if answer else None) == ([], dns.rcode.NOERROR)


@pytest.mark.parametrize("name", ["example.com", "nothing", "a.db.team-a", "."])
def test_what_is_not_ours_is_asked_elsewhere(name: str) -> None:
    assert ask(name) is None


def test_strangers_do_not_see_the_companys_names() -> None:
    question = dns.message.make_query("wiki.corp.example", "A")
    for inner, shown in (("10.1.2.3", dns.rcode.NXDOMAIN), ("8.8.8.8", dns.rcode.NOERROR)):
        answer = dns.message.make_response(question)
        answer.answer.append(dns.rrset.from_text("wiki.corp.example.", 5, "IN", "A", inner))
        assert NAMES.filter_answer(question, answer, OTHER.address).rcode() == shown
        assert addresses(NAMES.filter_answer(question, answer, WEB.address)) == [inner]
    reverse = ask("3.2.1.10.in-addr.arpa", OTHER, "PTR")
    assert reverse is not None
    assert reverse.rcode() == dns.rcode.NXDOMAIN
    assert ask("8.8.8.8.in-addr.arpa", OTHER, "PTR") is None


@pytest.mark.parametrize(
    ("kind", "answer"),
    [
        ("SRV", "0 0 389 dc1.corp.example."),
        ("MX", "10 dc1.corp.example."),
        ("HTTPS", "1 dc1.corp.example."),
        ("HTTPS", "1 . ipv4hint=8.8.8.8,10.0.0.9"),
        ("SVCB", "1 . ipv6hint=fd00::9"),
        ("AAAA", "::ffff:10.0.0.9"),
        ("AAAA", "2002:a00:9::1"),
    ],
)
def test_no_record_leads_strangers_to_the_companys_machines(kind: str, answer: str) -> None:
    question = dns.message.make_query("corp.example", kind)

    def said() -> Message:
        reply = dns.message.make_response(question)
        reply.answer.append(dns.rrset.from_text("corp.example.", 5, "IN", kind, answer))
        reply.additional.append(dns.rrset.from_text("dc1.corp.example.", 5, "IN", "A", "10.0.0.9"))
        return reply

    assert NAMES.filter_answer(question, said(), OTHER.address).rcode() == dns.rcode.NXDOMAIN
    assert NAMES.filter_answer(question, said(), WEB.address) == said()


def test_strangers_get_what_they_asked_for_and_nothing_beside_it() -> None:
    question = dns.message.make_query("example.com", "A")
    reply = dns.message.make_response(question)
    reply.answer.append(dns.rrset.from_text("example.com.", 5, "IN", "A", "8.8.8.8"))
    reply.authority.append(dns.rrset.from_text("example.com.", 5, "IN", "NS", "ns.corp.example."))
    reply.additional.append(dns.rrset.from_text("ns.corp.example.", 5, "IN", "A", "10.0.0.2"))
    told = NAMES.filter_answer(question, reply, OTHER.address)
    assert (addresses(told), told.additional) == (["8.8.8.8"], [])


PORTS = {"team-a/db": (("sql", "TCP", 5432), ("stats", "UDP", 8125), ("SQL", "TCP", 5433)), "team-b/db": (("sql", "TCP", 1),)}


@pytest.mark.parametrize(
    ("name", "ports"),
    [
        ("_sql._tcp.db", [5432, 5433]),
        ("_SQL._TCP.db.team-a", [5432, 5433]),
        ("_stats._udp.db.team-a.svc.cluster.local", [8125]),
    ],
)
def test_a_port_is_found_by_its_name_and_brings_the_address_along(name: str, ports: list[int]) -> None:
    names = Names([WEB, OTHER], REPLICAS, ports=PORTS)
    answer = names.answer(dns.message.make_query(name, "SRV"), WEB.address)
    assert answer is not None
    (records,) = answer.answer
    assert sorted(record.port for record in records) == ports
    zone = "svc.cluster.local" if name.endswith("cluster.local") else "veil.internal"
    assert {str(record.target) for record in records} == {f"db.team-a.{zone}."}
    (address,) = answer.additional
    assert [record.address for record in address] == ["198.18.0.1"]
    assert dns.message.from_wire(answer.to_wire()).answer == answer.answer
    plain = names.answer(dns.message.make_query(name, "A"), WEB.address)
    assert plain is not None
    assert (plain.rcode(), plain.answer) == (dns.rcode.NOERROR, [])


@pytest.mark.parametrize("name", ["_web._tcp.db.team-a.veil.internal", "_sql._udp.db.svc.cluster.local"])
def test_a_port_that_nobody_calls_so_does_not_exist(name: str) -> None:
    answer = Names([WEB], REPLICAS, ports=PORTS).answer(dns.message.make_query(name, "SRV"), WEB.address)
    assert answer is not None
    assert answer.rcode() == dns.rcode.NXDOMAIN


def test_who_is_confined_hears_of_its_own_namespace_alone() -> None:
    names = Names([WEB, DB0], confined={WEB.address})
    outside, inside = dns.message.make_query("example.com", "A"), dns.message.make_query("db", "A")
    refused = names.answer(outside, WEB.address)
    assert refused is not None
    assert refused.rcode() == dns.rcode.REFUSED
    assert addresses(names.answer(inside, WEB.address)) == ["10.88.0.3"]
    assert names.answer(outside, DB0.address) is None


def test_a_name_may_come_while_no_home_node_has_answered() -> None:
    names = Names([WEB, DB0, OTHER], unheard={"team-a"})

    def may_come(name: str, asker: ServedInstance) -> bool:
        return names.may_come(dns.message.make_query(name, "A"), asker.address)

    assert may_come("cache.team-a.veil.internal", WEB)
    assert may_come("_sql._tcp.cache.team-a.veil.internal", WEB)
    assert not may_come("db.team-a.veil.internal", WEB), "it is known"
    assert not may_come("cache.team-b.veil.internal", OTHER), "its home node has answered"
    assert not may_come("cache.team-b.veil.internal", WEB), "it is another namespace's"
    assert not may_come("example.com", WEB)


def test_who_is_no_instance_is_told_nothing() -> None:
    answer = NAMES.answer(dns.message.make_query("db", "A"), "10.55.0.9")
    assert answer is not None
    assert answer.rcode() == dns.rcode.REFUSED
