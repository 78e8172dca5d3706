"""What a gateway tells pods that ask for names, where it leads them, and what it reports to the node."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import dns.message
import dns.rcode
import dns.rrset
import pytest
from msgspec import structs

from tests.doubles.clocks import HandClock
from veil.base.types import ClusterId, Generation, PeerId, ReplicaKey
from veil.host.services.carrier.gateway import VOUCHED_S, GatewayView
from veil.host.services.carrier.gateway_ports import OTHERS_S, UNSEEN_S, RouteChecks
from veil.host.services.carrier.process import ALONE_S
from veil.host.services.gateway_supervisor import GatewaySupervisor
from veil.host.services.policies import ConnectionSource
from veil.host.services.routes import GatewayRoute, GatewayState, RoutePort
from veil.host.services.state import Replica, ServedInstance, Service, ServiceBackend, Space
from veil.model.wire.objects import object_id

pytestmark = pytest.mark.looptime

KEY, PEER = ReplicaKey(object_id("a", "db"), Generation(1), 0), PeerId(b"p" * 32)
POD = ServedInstance(address="10.0.0.2", namespace="a", names=("db-1-0", "db"), own=False, instance=KEY.text)
OTHER = ServedInstance(address="10.0.0.3", namespace="b", names=("web-1-0", "web"), own=True, instance="other")
BEHIND = ServiceBackend(name="db", object_id=KEY.object_id, targets=(8080,), ready=(Replica(PEER, 1, 0),))
DB = GatewayRoute(called="a/db", ports=(RoutePort("TCP", 80, 10369),), address="10.96.0.9")
STATE = GatewayState(routes=(DB,), closed=("203.0.113.0/24",))


class ViewedGateway:
    """A gateway without its sockets, and the node's end of its files."""

    def __init__(self, directory: Path) -> None:
        self.clock, self.is_in_effect = HandClock(), False
        self.node, self.checks = GatewaySupervisor(directory, self.clock), RouteChecks(self._accepts)
        self.view = GatewayView(directory, self.checks, "search veil.svc.k8s.corp svc.k8s.corp k8s.corp\n", self.clock.now_s)
        spaces = [Space(name=name, id=name.encode(), ticket=b"given") for name in "ab"]
        db = Service(namespace="a", name="db", ports=(80,), workloads=(BEHIND,))
        self.node.learn(cluster=ClusterId(b""), members=[PEER], spaces=spaces, services=[db], peer_addresses=())
        self.node.tell([POD, OTHER, structs.replace(POD, address="", instance="starting")])
        self.node.route(STATE)
        self.node.vouch()

    async def _accepts(self, host: str, port: int) -> bool:
        return self.is_in_effect and (host, port) == (DB.address, 80)

    def told(self, name: str, address: str = POD.address, port_of: str = "a", kind: str = "A") -> str:
        """Returns the address or the code, with "held" before it if the gateway waits first."""
        names, question = self.view().names_of(port_of), dns.message.make_query(name, kind)
        held, reply = names.may_come(question, address), names.answer(question, address)
        said = "upstream" if reply is None else str(reply.answer[0][0]) if reply.answer else dns.rcode.to_text(reply.rcode())
        return f"held {said}" if held else said


@pytest.fixture
async def gateway(tmp_path: Path) -> AsyncIterator[ViewedGateway]:
    made = ViewedGateway(tmp_path)
    yield made
    made.checks.sync(())
    await asyncio.sleep(0)


async def test_a_name_is_held_until_its_service_works_everywhere(gateway: ViewedGateway) -> None:
    gateway.view.sync()
    await asyncio.sleep(UNSEEN_S / 2)
    assert gateway.told("db") == "held SERVFAIL"
    gateway.is_in_effect = True
    await asyncio.sleep(OTHERS_S / 2)
    assert gateway.told("db") == "held SERVFAIL"
    await asyncio.sleep(OTHERS_S)
    assert gateway.told("db") == gateway.told("db.a.svc.cluster.local") == DB.address


async def test_a_route_that_cannot_be_tried_opens_after_a_while(gateway: ViewedGateway) -> None:
    gateway.view.sync()
    await asyncio.sleep(UNSEEN_S + OTHERS_S + 1)
    assert gateway.told("db") == DB.address


async def test_a_name_without_a_route_is_reported_until_it_has_one(gateway: ViewedGateway) -> None:
    assert gateway.told("db-0.db") == "held SERVFAIL"
    gateway.view.sync()
    assert gateway.node.report().asked == {KEY.text: ("a/db/db-0",)}
    gateway.node.route(structs.replace(STATE, refused={"a/db/db-0": "no room"}))
    assert gateway.told("db-0.db") == "SERVFAIL"
    gateway.node.route(structs.replace(STATE, routes=(structs.replace(DB, called="a/db/db-0"),)))
    gateway.view.sync()
    assert gateway.node.report().asked == {}


async def test_a_pod_is_answered_at_its_own_namespaces_port_alone(gateway: ViewedGateway) -> None:
    assert gateway.told("db", "10.0.0.99") == "held REFUSED", "its address may be on the way"
    assert gateway.told("example.org", OTHER.address) == "held REFUSED", "it may have inherited the address"
    assert gateway.told("db.a.veil.internal", OTHER.address, "b") == "NXDOMAIN"


async def test_neither_pods_nor_the_cluster_have_names(gateway: ViewedGateway) -> None:
    hidden = ("db-1-0.a.veil.internal", "kubernetes.default.svc.k8s.corp", "10-0-0-3.veil.pod.cluster.local")
    assert {gateway.told(name) for name in hidden} == {"NXDOMAIN"}
    assert gateway.told("9.113.0.203.in-addr.arpa", kind="PTR") == "NXDOMAIN"
    assert gateway.told("example.org") == gateway.told("wiki.corp") == "upstream"


@pytest.mark.parametrize(("address", "is_shown"), [("8.8.4.4", True), ("8.8.8.8", False), ("10.1.1.1", False)])
async def test_a_stranger_sees_no_address_of_the_cluster(gateway: ViewedGateway, address: str, is_shown: bool) -> None:
    gateway.node.route(structs.replace(STATE, closed=("8.8.8.0/24",)))
    question = dns.message.make_query("example.org", "A")
    answer = dns.message.make_response(question)
    answer.answer.append(dns.rrset.from_text("example.org.", 30, "IN", "A", address))
    assert bool(gateway.view().names_of("a").filter_answer(question, answer, POD.address).answer) == is_shown
    assert gateway.view().names_of("b").filter_answer(question, answer, OTHER.address).answer


async def test_a_port_leads_only_its_own_namespace_anywhere(gateway: ViewedGateway) -> None:
    lookups = gateway.view()
    assert lookups.goal(POD, *lookups.ports["TCP", 10369]) is not None
    assert lookups.goal(OTHER, *lookups.ports["TCP", 10369]) is None
    assert lookups.asker("") is None


async def test_without_the_nodes_word_no_pod_is_dialled_and_at_last_no_member_is_known(gateway: ViewedGateway) -> None:
    def dialled() -> str:
        return gateway.view().here(KEY, 8080, "TCP", ConnectionSource("web"))

    gateway.clock.time_s += VOUCHED_S - 1
    assert dialled() == POD.address
    gateway.clock.time_s += 2
    assert dialled() == ""
    gateway.clock.time_s += ALONE_S
    gateway.view.sync()
    assert not gateway.view().members
    gateway.node.vouch()
    gateway.view.sync()
    assert (dialled(), {*gateway.view().members}) == (POD.address, {PEER})
