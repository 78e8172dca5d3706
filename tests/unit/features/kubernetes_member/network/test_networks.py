"""What the node writes to Kubernetes and to its gateway as Instances come, move and go."""

from pathlib import Path

import msgspec
import pytest

from tests.doubles.clocks import HandClock
from tests.unit.features.kubernetes_member.network.doubles import StoredObjects, instance, named
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import ClusterId, Obj
from veil.client.kinds import Resource
from veil.errors import ContainerFailed, Forbidden
from veil.features.kubernetes_member.kinds import NETWORK_POLICIES, SERVICES
from veil.features.kubernetes_member.network.networks import REFRESH_S, PodNetworks
from veil.features.kubernetes_member.network.routing import NO_PORTS, NO_ROOM
from veil.host.services.gateway_supervisor import SILENT_S, GatewaySupervisor
from veil.host.services.routes import REPORT, VOUCHED, GatewayReport, age_s
from veil.host.services.state import Service, Space

A, B = instance("a"), instance("b")


class NetworkNode:
    """A node that starts in ``directory``."""

    def __init__(self, directory: Path, api: StoredObjects) -> None:
        self.directory, self.api, self.clock = directory, api, HandClock()
        self.gateway = GatewaySupervisor(directory, self.clock)
        self.networks = PodNetworks(api, self.gateway, self.clock, settings=KubernetesSettings(image="veil"))

    async def learn(self, *services: Service) -> None:
        spaces = [Space(name=name, id=b"", ticket=b"given") for name in "ab"]
        self.gateway.learn(cluster=ClusterId(b""), members=(), spaces=spaces, services=services, peer_addresses=())
        await self.networks.sync()

    async def hear(self, report: GatewayReport) -> None:
        (self.directory / REPORT).write_bytes(msgspec.json.encode(report))
        await self.networks.sync()

    async def refresh(self) -> None:
        self.clock.time_s += REFRESH_S
        await self.networks.sync()

    @property
    def routes(self) -> dict[str, str]:
        return {one.called: one.address for one in self.gateway.gateway.routes}

    @property
    def served(self) -> dict[str, str]:
        return {one.namespace: one.address for one in self.gateway.served}


@pytest.fixture
async def node(tmp_path: Path) -> NetworkNode:
    made = NetworkNode(tmp_path, StoredObjects())
    await made.networks.remove_others([])
    await made.networks.prepare(A)
    await made.networks.prepare(B)
    await made.learn(named("a/db", 80, replicas=1), named("b/portless"), named("a/portless"))
    return made


def refuse(resource: Resource, obj: Obj) -> None:
    raise Forbidden("exceeded quota: services=200")


async def test_an_instance_has_its_policy_and_names_before_it_has_a_pod(node: NetworkNode) -> None:
    assert node.api.of(NETWORK_POLICIES).keys() == {A.key.text, B.key.text}
    assert (node.served, {*node.routes}) == ({"a": "", "b": ""}, {"a", "b", "a/db"})
    writes = node.api.writes
    assert (await node.networks.prepare(A)).dns_config["nameservers"] == [node.routes["a"]]
    await node.refresh()
    assert node.api.writes == writes


async def test_an_address_has_one_owner(node: NetworkNode) -> None:
    await node.networks.set_address(A.key, "10.0.0.2")
    await node.networks.set_address(B.key, "10.0.0.2")
    assert node.served == {"a": "", "b": "10.0.0.2"}


async def test_the_last_instance_takes_its_namespaces_services_along(node: NetworkNode) -> None:
    await node.networks.remove(A.key)
    await node.networks.sync()
    assert ({*node.served}, {*node.routes}) == ({"b"}, {"b"})
    assert (len(node.api.of(SERVICES)), {*node.api.of(NETWORK_POLICIES)}) == (1, {B.key.text})


async def test_a_restart_changes_nothing_until_the_node_knows_what_stays(node: NetworkNode) -> None:
    await node.networks.set_address(A.key, "10.0.0.2")
    (node.directory / VOUCHED).unlink()
    again, writes = NetworkNode(node.directory, node.api), node.api.writes
    await again.networks.sync()
    assert (node.api.writes, (node.directory / VOUCHED).exists()) == (writes, False)
    await again.networks.remove_others([A.key])
    await again.networks.sync()
    assert again.served == {"a": "10.0.0.2"}
    assert again.routes == {called: node.routes[called] for called in ("a", "a/db")}
    assert node.api.of(NETWORK_POLICIES).keys() == {A.key.text}
    assert age_s(node.directory / VOUCHED, again.clock.now_s()) == 0


async def test_what_others_delete_or_change_comes_back(node: NetworkNode) -> None:
    routes, policy = node.routes, node.api.of(NETWORK_POLICIES)[A.key.text]
    for name in node.api.of(SERVICES):
        await node.api.delete(SERVICES, name)
    await node.api.apply(NETWORK_POLICIES, policy | {"spec": {}})
    node.api.taken.add(routes["a/db"])
    await node.refresh()
    assert node.api.of(NETWORK_POLICIES)[A.key.text] == policy
    assert {called for called in routes if routes[called] != node.routes[called]} == {"a/db"}


async def test_a_namespace_with_unread_policies_reaches_nothing_outside(node: NetworkNode) -> None:
    node.gateway.is_narrowed = lambda namespace: True
    await node.networks.prepare(new := instance("new"))
    assert "ipBlock" not in str(node.api.of(NETWORK_POLICIES)[new.key.text])
    node.gateway.is_narrowed = lambda namespace: False
    await node.networks.sync()
    assert "ipBlock" in str(node.api.of(NETWORK_POLICIES)[new.key.text])


async def test_the_owner_hears_why_a_name_leads_nowhere(node: NetworkNode) -> None:
    assert node.networks.notice(A.key) == ""
    await node.hear(GatewayReport(asked={A.key.text: ("a/db/db-0", "a/portless"), B.key.text: ("b/portless",)}))
    assert "a/db/db-0" in node.routes
    assert node.networks.notice(A.key) == f"the name portless leads nowhere: {NO_PORTS}"
    assert node.networks.notice(B.key) == f"the name portless leads nowhere: {NO_PORTS}"


async def test_a_full_quota_is_told_in_own_words_and_tried_again(node: NetworkNode) -> None:
    node.api.admit = refuse
    await node.hear(GatewayReport(asked={A.key.text: ("a/db/db-0",)}))
    assert node.networks.notice(A.key).endswith(NO_ROOM)
    with pytest.raises(ContainerFailed) as raised:
        await node.networks.prepare(instance("new"))
    assert "200" not in raised.value.message + raised.value.hint
    node.api.admit = lambda resource, obj: None
    await node.refresh()
    assert (node.networks.notice(A.key), "a/db/db-0" in node.routes) == ("", True)


async def test_a_policy_that_the_cluster_refuses_holds_up_no_other_tenant(node: NetworkNode) -> None:
    node.api.admit = lambda resource, obj: refuse(resource, obj) if resource == NETWORK_POLICIES else None
    with pytest.raises(ContainerFailed):
        await node.networks.prepare(instance("b", "more"))
    await node.hear(GatewayReport(asked={A.key.text: ("a/db/db-0",)}))
    assert "a/db/db-0" in node.routes


async def test_the_node_notices_a_silent_gateway(node: NetworkNode) -> None:
    await node.hear(GatewayReport())
    node.clock.time_s = (node.directory / REPORT).stat().st_mtime
    await node.gateway.sync()
    assert not node.gateway.problem
    node.clock.time_s += SILENT_S + 1
    await node.gateway.sync()
    assert "the gateway does not run" in node.gateway.problem
