"""The rules' text. What they hold is tested with real packets (``tests/integration/agent/test_isolation.py``)."""

import random
import re
from ipaddress import IPv4Network
from typing import Any

import pytest

from veil.base.outbound.inside import CLOSED
from veil.base.settings.values import destinations
from veil.host.agent.network.firewall import Attached, rules
from veil.host.runtime.ports import PortMapping
from veil.host.services.policies import Policies, policies_of
from veil.model.wire.codec import encode
from veil.model.wire.network_policies import NamespacePolicies, OutsideNetwork, PolicyRule, PortRange, ReadPolicy, RuledWorkload

SUBNET = IPv4Network("10.88.0.0/24")


def attached(number: int, namespace: str = "a", **more: Any) -> Attached:
    address = SUBNET[number]
    return Attached(**{"interface": f"veth{number}", "address": address, "namespace": namespace, "own": False, **more})


def text(*instances: Attached, **more: Any) -> str:
    return rules(instances, subnet=SUBNET, bridge="veil0", **more)


def line(of: str, begin: str) -> str:
    (found,) = [one.strip() for one in of.splitlines() if one.strip().startswith(begin)]
    return found


def test_the_same_instances_give_the_same_rules_in_whatever_order() -> None:
    instances = [attached(number, f"ns{number % 7}") for number in range(2, 60)]
    expected = text(*instances)
    random.Random(1).shuffle(instances)
    assert text(*instances) == expected != text(*instances[1:])


def test_a_namespace_is_open_to_its_own_members_on_link_and_bridge() -> None:
    made = text(attached(2, "a"), attached(3, "b"), attached(4, "a", interface=""))
    assert line(made, "chain members0") == "chain members0 { ip daddr { 10.88.0.2, 10.88.0.4 } accept; }"
    assert line(made, "chain members1") == "chain members1 { ip daddr { 10.88.0.3 } accept; }"
    assert "10.88.0.4 : jump members0" in line(made, "map neighbours")
    assert line(made, "set links") == 'set links { type ifname; elements = { "veth2", "veth3" } }'


def test_a_lan_with_public_addresses_is_closed_and_a_vpns_half_of_the_internet_is_not() -> None:
    lans = [IPv4Network(one) for one in ("203.0.113.0/24", "128.0.0.0/2", "10.55.0.0/24")]
    closed = re.findall(r"[\d.]+/\d+", line(text(lans=lans), "set closed"))
    assert set(closed) == {*map(str, CLOSED), "203.0.113.0/24"}


def test_what_the_operator_allows_is_for_its_own_namespaces() -> None:
    made = text(attached(2, own=True), attached(3), allowed=destinations("10.0.0.5,10.1.2.3/16:5432,192.168.1.7:tcp:80-90"))
    assert line(made, "set own") == "set own { type ipv4_addr; elements = { 10.88.0.2 } }"
    assert "  ip daddr 10.0.0.5/32 accept\n" in made
    assert "  ip daddr 10.1.0.0/16 meta l4proto { tcp, udp } th dport 5432-5432 accept\n" in made
    assert "  ip daddr 192.168.1.7/32 meta l4proto { tcp } th dport 80-90 accept\n" in made


def test_published_ports_lead_to_links_alone() -> None:
    """A bridge's are the plugin's, portmap."""
    port = PortMapping(host_port=8080, container_port=80)
    made = text(attached(2, ports=(port,)), attached(3, ports=(PortMapping(host_port=53, container_port=5353, protocol="udp"),)))
    assert line(made, "dnat ip to tcp") == "dnat ip to tcp dport map { 8080 : 10.88.0.2 . 80 }"
    assert line(made, "dnat ip to udp") == "dnat ip to udp dport map { 53 : 10.88.0.3 . 5353 }"
    assert "dnat" not in text(attached(2, interface="", ports=(port,))).replace("ct status dnat", "")


def policies(*read: ReadPolicy) -> dict[str, Policies]:
    known = tuple(RuledWorkload(name=name, peers=()) for name in ("db", "web"))
    return {"a": Policies(NamespacePolicies(workloads=known, policies=read))}


def rule(**changed: Any) -> PolicyRule:
    fields = {"selected": None, "anybody": False, "workloads": (), "networks": (), "ports": (), "resolves": False}
    return PolicyRule(**fields | changed)


def chain(of: str, number: int) -> list[str]:
    (found,) = re.findall(rf"chain narrowed{number} {{\n(.*?)\n}}", of, re.S)
    return [one.strip() for one in found.split("\n")]


def test_policies_let_on_whom_they_allow_and_no_other() -> None:
    web, db, other = attached(2, names=("web-1-0", "web")), attached(3, names=("db-1-0", "db")), attached(4, "b")
    ports = (PortRange(protocol="TCP", first=80, last=90), PortRange(protocol="TCP", first=85, last=100))
    outside = OutsideNetwork(network=IPv4Network("8.0.0.0/8"), without=(IPv4Network("8.8.0.0/16"), IPv4Network("8.8.8.0/24")))
    made = text(
        web,
        db,
        other,
        policies=policies(
            ReadPolicy(
                selected=("db",), ingress=(rule(workloads=("web", "gone"), ports=ports), rule(networks=(outside,))), egress=None
            )
        ),
    )
    assert line(made, "map narrow_entering").startswith(
        "map narrow_entering { type ipv4_addr : verdict; elements = { 10.88.0.3 : jump narrowed0 }"
    )
    assert "elements" not in line(made, "map narrow_leaving")
    assert chain(made, 0) == [
        "ip saddr { 10.88.0.2 } meta l4proto tcp th dport { 80-100 } return",
        "ip saddr { 8.0.0.0-8.7.255.255, 8.9.0.0-8.255.255.255 } return",
        "goto keep_out",
    ]


def test_an_instance_of_which_no_home_node_has_spoken_is_closed() -> None:
    made = text(attached(2, names=("new-1-0", "new")), policies=policies(ReadPolicy(selected=("db",), ingress=(), egress=None)))
    assert chain(made, 0) == ["goto refuse"]
    assert chain(made, 1) == ["goto keep_out"]


def test_policies_of_before_that_cannot_be_read_close_their_namespace_alone() -> None:
    """A state file that a node of 0.2.0 wrote may have any text for a network."""
    outside = rule(networks=(OutsideNetwork(network=IPv4Network("8.0.0.0/8"), without=()),))
    known = (RuledWorkload(name="db", peers=()),)
    good = encode(NamespacePolicies(workloads=known, policies=(ReadPolicy(selected=None, ingress=None, egress=(outside,)),)))
    bad = good.replace(b"\x698.0.0.0/8", b"\x72" + b"0.0.0.0/0 accept #")
    assert bad != good
    here = attached(2, "a", names=("db-1-0", "db")), attached(3, "b", names=("db-1-0", "db"))
    made = text(*here, policies={"a": policies_of(bad), "b": policies_of(good)})
    assert [chain(made, number) for number in range(3)] == [
        ["goto refuse"],
        ["goto keep_out"],
        ["ip daddr { 8.0.0.0-8.255.255.255 } return", "goto refuse"],
    ]


def test_names_are_asked_of_the_node_whoever_has_port_53_there() -> None:
    made = text(attached(2))
    assert "ip daddr 10.88.0.1 meta l4proto { tcp, udp } th dport 53 redirect to :7953" in made
    assert "ip daddr 10.88.0.1 meta l4proto { tcp, udp } th dport 7953 accept" in made


def test_services_addresses_lead_to_the_process_that_carries() -> None:
    made = text(attached(2))
    assert "iifname @links ip daddr 198.18.0.0/15 meta l4proto { tcp, udp } redirect to :7954" in made
    assert "ip daddr 10.88.0.1 meta l4proto { tcp, udp } th dport 7954 accept" in made


@pytest.mark.parametrize(
    "given", ["db.example", "127.0.0.1:5432", "10.0.0.5:0", "10.0.0.5:90-80", "10.0.0.5:sctp:1", "10.0.0.5:70000"]
)
def test_what_is_no_destination_is_refused(given: str) -> None:
    with pytest.raises(ValueError, match=r"address|port"):
        destinations(given)
