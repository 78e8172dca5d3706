"""Both nodes judge a connection to a Pod's address."""

from ipaddress import IPv4Address

import pytest
from msgspec import structs

from veil.base.identity import Identity
from veil.base.types import ClusterId, PeerId, Secret
from veil.errors import Forbidden, SignatureInvalid
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.state import CarrierState, ServedInstance, SiteLimit, Space
from veil.host.services.tickets import check, issue_ticket
from veil.model.wire.codec import encode
from veil.model.wire.network_policies import NamespacePolicies, PolicyRule, ReadPolicy, RuledWorkload
from veil.model.wire.objects import namespace_id
from veil.model.wire.peers.services import AddressOpen
from veil.model.wire.signed import Signed, sign

CLUSTER, SPACE, SENDER = ClusterId(b"c" * 32), namespace_id("a"), Identity(Secret(b"n" * 32))
NEAR, FAR, THIRD = SENDER.peer_id, PeerId(b"f" * 32), PeerId(b"t" * 32)
TICKET = issue_ticket(SENDER, CLUSTER, SPACE, NEAR, 0)


def pod(address: str, workload: str, namespace: str = "a", reach: SiteLimit | None = None) -> ServedInstance:
    return ServedInstance(address=address, namespace=namespace, names=("x", workload), own=False, ports=(80,), reach=reach)


WEB, DB, CACHE, STRANGER = pod("10.48.0.2", "web"), pod("10.48.1.2", "db"), pod("10.48.1.3", "cache"), pod("10.48.1.4", "db", "b")
STUDY = pod("10.48.1.5", "study", reach=SiteLimit(("web", "db")))


def lookups(*policies: ReadPolicy, is_open: bool = True) -> Lookups:
    places = {"cache": FAR, "db": FAR, "web": NEAR}
    workloads = tuple(RuledWorkload(name=name, peers=(peer,)) for name, peer in places.items())
    said = encode(NamespacePolicies(workloads=workloads, policies=policies))
    space = Space(name="a", id=SPACE, policies=said, open=is_open, blocks={"10.48.1.0/24": FAR, "10.48.2.0/24": THIRD})
    return Lookups(CarrierState(served=(DB, CACHE, STRANGER, STUDY), spaces=(space,), pod_network="10.48.0.0/12"))


def asked(address: str, port: int = 80) -> AddressOpen:
    packed = IPv4Address(address).packed
    return AddressOpen(to=FAR, at_s=0, namespace=SPACE, address=packed, protocol="TCP", port=port, workload="web", ticket=TICKET)


def dialled(known: Lookups, address: str, source: ServedInstance = WEB) -> list[PeerId] | None:
    goal = known.goal(source, address, 80)
    return None if goal is None else [one.peer for one in goal.targets(80)]


def only(workload: str) -> tuple[PolicyRule]:
    return (PolicyRule(selected=None, anybody=False, workloads=(workload,), networks=(), ports=(), resolves=False),)


def test_only_a_node_that_runs_the_namespace_is_dialled() -> None:
    assert dialled(lookups(), DB.address) == [FAR]
    assert dialled(lookups(), "10.48.3.2") == dialled(lookups(), DB.address, STRANGER) == []
    assert dialled(lookups(), "10.88.0.1") is dialled(lookups(), "") is None


def test_another_namespaces_address_is_like_an_unused_one() -> None:
    assert lookups().addressed(asked(STRANGER.address), NEAR) == lookups().addressed(asked("10.48.1.9"), NEAR) == ""


def test_unlisted_ports_follow_the_namespace() -> None:
    assert lookups().addressed(asked(DB.address, 81), NEAR) == DB.address
    assert [lookups(is_open=False).addressed(asked(DB.address, port), NEAR) for port in (80, 81)] == [DB.address, ""]


def test_the_source_judges_egress_by_node_and_the_target_by_pod() -> None:
    known = lookups(ReadPolicy(selected=("web",), ingress=None, egress=only("db")))
    assert [dialled(known, address) for address in (DB.address, "10.48.2.2")] == [[FAR], []]
    assert [known.addressed(asked(one.address), NEAR) for one in (DB, CACHE)] == [DB.address, ""]


def test_a_node_cannot_speak_for_a_workload_that_it_does_not_run() -> None:
    known = lookups(ReadPolicy(selected=("db",), ingress=only("web"), egress=None))
    assert [known.addressed(asked(DB.address), peer) for peer in (NEAR, THIRD)] == [DB.address, ""]


def test_an_address_is_no_way_around_a_datasets_limit() -> None:
    assert dialled(lookups(), "10.48.2.2", STUDY) is None
    assert not lookups().addressed(asked(STUDY.address), NEAR)


def test_a_request_needs_its_senders_signature_and_its_namespaces_ticket() -> None:
    def checked(signed: Signed) -> object:
        return check(encode(signed), cluster=CLUSTER, me=FAR, now_s=0, members=[NEAR], homes=lambda of: [NEAR])

    good = sign(SENDER, CLUSTER, request := asked(DB.address))
    assert checked(good) == (NEAR, request)
    with pytest.raises(SignatureInvalid):
        checked(structs.replace(good, body=encode(asked(CACHE.address))))
    with pytest.raises(Forbidden):
        checked(sign(SENDER, CLUSTER, structs.replace(request, namespace=namespace_id("b"))))
