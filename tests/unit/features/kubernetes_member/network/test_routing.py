"""Which names get a Service, and which ports of the gateway."""

from collections.abc import Collection, Sequence

import pytest

from tests.unit.features.kubernetes_member.network.doubles import named
from veil.errors import LimitExceeded
from veil.features.kubernetes_member.network.routing import (
    NO_PORTS,
    NO_ROOM,
    UNASKED_MAX,
    ServiceShares,
    WantedNames,
    block_of,
    dns_route,
    plan_routes,
    service_of,
)
from veil.host.services.routes import BLOCK_PORTS, BLOCKS, GatewayRoute
from veil.host.services.state import Service

SHARES = ServiceShares(200)


def of_namespaces(*names: str) -> list[GatewayRoute]:
    routes: list[GatewayRoute] = []
    for name in names:
        routes.append(dns_route(name, routes, SHARES))
    return routes


def planned(
    before: Collection[GatewayRoute], services: Sequence[Service], asked: Collection[str] = (), shares: ServiceShares = SHARES
) -> tuple[dict[str, GatewayRoute], dict[str, str]]:
    names = {f"{one.namespace}/{one.name}{replica}" for one in services for replica in ("", f"/{one.name}-0")}
    wanted = WantedNames(namespaces={"a": False, "b": False, "own": True}, services=services, names=names, asked=asked)
    routes, refused = plan_routes(wanted, before, shares)
    return {one.called: one for one in routes}, refused


def test_each_port_has_its_own_in_the_namespaces_block() -> None:
    routes, _ = planned(of_namespaces("a", "b"), [named("a/db", 80, 443, udp=(80,)), named("a/web", 80), named("b/db", 80)])
    used = [(port.protocol, port.at) for one in routes.values() for port in one.ports]
    assert len(set(used)) == len(used) == 9
    assert all(0 <= port.at - block_of(routes[one.namespace]) < BLOCK_PORTS for one in routes.values() for port in one.ports)


def test_replicas_and_further_names_wait_to_be_asked_for_and_then_stay() -> None:
    services = [named(f"a/s{number:02}", 80) for number in range(20)]
    first, _ = planned(of_namespaces("a"), services)
    assert len(first) == 1 + UNASKED_MAX
    second, _ = planned(first.values(), services, asked=["a/s19", "a/s00/s00-0", "a/none", "a/s00/s00-7"])
    assert second.keys() - first.keys() == {"a/s19", "a/s00/s00-0"}
    assert planned(second.values(), services) == (second, {})


def test_a_port_stays_and_one_that_was_freed_comes_last() -> None:
    first, _ = planned(of_namespaces("a"), [named("a/db", 80), named("a/web", 80)])
    second, _ = planned(first.values(), [named("a/web", 443, 80)])
    assert first["a/web"].ports[0] in second["a/web"].ports
    third, _ = planned(second.values(), [named("a/web", 443, 80), named("a/new", 80)])
    assert third["a/new"].ports[0].at != first["a/db"].ports[0].at


def test_a_namespace_that_has_left_keeps_nothing() -> None:
    assert planned(of_namespaces("gone"), [named("gone/db", 80)]) == ({}, {})


def test_what_cannot_have_a_route_is_told_why_once_it_is_asked_for() -> None:
    services = [named("a/portless"), named("a/wide", *range(1, BLOCK_PORTS + 1))]
    assert planned(of_namespaces("a"), services)[1] == {}
    assert planned(of_namespaces("a"), services, ["a/portless", "a/wide"])[1] == {"a/portless": NO_PORTS, "a/wide": NO_ROOM}


def test_no_tenant_takes_all_services() -> None:
    shares, services = ServiceShares(40), [named(f"{space}/s{number}", 80) for space in ("a", "own") for number in range(50)]
    routes, refused = planned(of_namespaces("a", "own"), services, [f"{one.namespace}/{one.name}" for one in services], shares)
    assert sum(one.namespace == "a" for one in routes.values()) == 10
    assert len(routes) == 35
    assert set(refused.values()) == {NO_ROOM}
    assert dns_route("b", routes.values(), shares)


def test_namespaces_have_a_bound() -> None:
    with pytest.raises(LimitExceeded):
        dns_route("one-more", of_namespaces(*map(str, BLOCKS)), SHARES)
    with pytest.raises(LimitExceeded):
        dns_route("one-more", of_namespaces("a", "b"), ServiceShares(2))


def test_a_service_shows_no_name_and_outlives_the_nodes_readiness() -> None:
    routes, _ = planned(of_namespaces("own"), [named("own/payroll", 80)])
    service = service_of(routes["own/payroll"])
    assert "payroll" not in str(service)
    assert service["spec"]["publishNotReadyAddresses"]
