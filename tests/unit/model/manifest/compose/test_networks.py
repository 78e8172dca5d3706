"""`veil convert`: no service reaches more than its networks in the compose file let it."""

import pytest

from tests.doubles.policies import read_policies
from veil.base.types import Obj, PeerId
from veil.cli.objects.convert import printed
from veil.host.services.policies import SOMEWHERE, ConnectionSource, Policies, passes
from veil.model.manifest.compose.convert import convert
from veil.model.manifest.validation.validate import read


def objects(text: str) -> list[Obj]:
    return read(printed(convert(text.encode(), "compose.yaml", look=lambda path: None, variables={"CLOSED": "true"})))


def reaches(objects: list[Obj], source: str, to: str) -> bool:
    """``SOMEWHERE`` is an address outside."""
    of = {kind: [one for one in objects if one["kind"] == kind] for kind in ("NetworkPolicy", "Workload")}
    policies = Policies(read_policies(of["NetworkPolicy"], of["Workload"], lambda name: (PeerId(b"p" * 32),)))
    ends = {SOMEWHERE: ConnectionSource(client=SOMEWHERE).end}
    leaves = source == SOMEWHERE or passes(policies.leaving(source), ends.get(to, to), "TCP", 80)
    return leaves and (to == SOMEWHERE or passes(policies.entering(to), ends.get(source, source), "TCP", 80))


SHOP = """
services:
  front: {image: a, networks: [edge]}
  shop: {image: a, networks: {edge: {}, back: {}}}
  db: {image: a, networks: [back]}
  alone: {image: a}
networks: {edge: {}, back: {internal: INTERNAL}}
"""


@pytest.mark.parametrize("internal", ["true", "'${CLOSED}'"])
def test_an_internal_network_has_no_way_out(internal: str) -> None:
    found = objects(SHOP.replace("INTERNAL", internal))
    assert not reaches(found, "db", SOMEWHERE)
    assert not reaches(found, SOMEWHERE, "db")
    assert reaches(found, "db", "shop")
    assert reaches(found, "shop", "db")
    assert reaches(found, "shop", SOMEWHERE)
    assert reaches(found, SOMEWHERE, "shop")


def test_services_without_a_common_network_do_not_reach_each_other() -> None:
    found = objects(SHOP.replace("INTERNAL", "false"))
    assert not reaches(found, "front", "db")
    assert not reaches(found, "alone", "shop")
    assert reaches(found, "front", "shop")
    assert all(reaches(found, name, SOMEWHERE) for name in ("front", "shop", "db", "alone"))


def test_dockers_own_network_is_apart() -> None:
    found = objects("services: {a: {image: a}, b: {image: a, network_mode: bridge}, c: {image: a, network_mode: bridge}}")
    assert not reaches(found, "b", "a")
    assert not reaches(found, "a", "b")
    assert reaches(found, "b", "c")
    assert reaches(found, "b", SOMEWHERE)


def test_one_network_for_all_needs_no_policy() -> None:
    found = objects("services: {a: {image: a}, b: {image: a, networks: [default]}}")
    assert {one["kind"] for one in found} == {"Workload"}


@pytest.mark.parametrize(
    "more",
    ["ports: ['80:80']", "ports: ['53:53/udp']", "hostname: a", "depends_on: {a: {condition: service_completed_successfully}}"],
)
def test_a_service_without_a_network_has_none(more: str) -> None:
    """Whatever kind it becomes."""
    (one,) = objects(f"services: {{a: {{image: a, network_mode: none, {more}}}}}")
    assert one["spec"]["template"]["network"] == "none"
