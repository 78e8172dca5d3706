"""What an Instance's NetworkPolicy lets through, read as Kubernetes reads it, beside what a machine lets through."""

import itertools
import random
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

import pytest
import yaml

from tests.unit.features.kubernetes_member.network.doubles import instance
from veil.base.settings.values import destinations, networks
from veil.base.types import Obj
from veil.errors import LimitExceeded
from veil.features.kubernetes_member.marks import instance_labels
from veil.features.kubernetes_member.network.policies import ENTRIES_MAX, NODE_POD, OutsideRules, egress_rules, instance_policy
from veil.host.services.policies import passes
from veil.host.services.routes import BLOCK_PORTS, BLOCKS, CLOSED_PORT, OPEN_PORT
from veil.model.wire.network_policies import OutsideNetwork, PolicyRule, PortRange, Protocol

OUTSIDE = OutsideRules(closed=networks("203.0.113.0/25"), allowed=destinations("10.0.0.5:tcp:5432,10.0.1.0/24,10.0.2.1:50-60"))
KEY = instance("team-a").key
PROTOCOLS: tuple[Protocol, ...] = ("TCP", "UDP")


def has_port(rule: Obj, protocol: str, port: int) -> bool:
    listed = rule.get("ports")
    return not listed or any(
        one["protocol"] == protocol and one["port"] <= port <= one.get("endPort", one["port"]) for one in listed
    )


def reaches(rules: list[Obj], address: str, protocol: str = "TCP", port: int = 443) -> bool:
    for rule in rules:
        (block,) = (peer["ipBlock"] for peer in rule["to"])
        network, without = IPv4Network(block["cidr"]), [*map(IPv4Network, block.get("except", ()))]
        assert all(one.subnet_of(network) and one != network for one in without), "Kubernetes refuses such a block"
        is_inside = IPv4Address(address) in network and not any(IPv4Address(address) in one for one in without)
        if is_inside and has_port(rule, protocol, port):
            return True
    return False


def rule(*nets: OutsideNetwork, anybody: bool = False, ports: tuple[PortRange, ...] = ()) -> PolicyRule:
    return PolicyRule(selected=None, anybody=anybody, workloads=None, networks=nets, ports=ports, resolves=True)


@pytest.mark.parametrize("address", ["10.0.0.5", "10.96.0.1", "169.254.169.254", "168.63.129.16", "100.64.0.1", "203.0.113.1"])
def test_a_stranger_reaches_the_internet_alone(address: str) -> None:
    rules = egress_rules(OUTSIDE, own=False, leaving=None)
    assert reaches(rules, "203.0.113.200")
    assert not reaches(rules, address, "TCP", 5432)
    assert not reaches(egress_rules(OUTSIDE, own=False, leaving=(rule(anybody=True),)), address, "TCP", 5432)


def test_the_operators_own_reach_what_it_allows() -> None:
    rules = egress_rules(OUTSIDE, own=True, leaving=None)
    assert all(reaches(rules, *one) for one in (("10.0.0.5", "TCP", 5432), ("10.0.1.9", "SCTP", 1), ("10.0.2.1", "UDP", 60)))
    assert not any(
        reaches(rules, *one) for one in (("10.0.0.5", "UDP", 5432), ("10.0.0.6", "TCP", 5432), ("10.0.2.1", "TCP", 61))
    )


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("seed", range(40))
def test_veils_policies_narrow_as_on_a_machine(seed: int) -> None:
    chance = random.Random(seed)
    nets = networks("0.0.0.0/0,10.0.0.0/8,10.0.0.0/23,10.0.1.0/24,10.0.0.5,203.0.113.0/24,203.0.113.128/25,203.0.113.200")
    spans = [PortRange(protocol=one, first=first, last=last) for one in PROTOCOLS for first, last in ((1, 55), (443, 5432))]

    def any_rule() -> PolicyRule:
        blocks = [
            OutsideNetwork(network=one, without=tuple(chance.sample(nets[1:], chance.randrange(3))))
            for one in chance.sample(nets, 2)
        ]
        return rule(*blocks, anybody=chance.random() < 0.1, ports=tuple(chance.sample(spans, chance.randrange(3))))

    leaving, own = tuple(any_rule() for _ in range(chance.randrange(4))), bool(seed % 2)
    whole, narrow = egress_rules(OUTSIDE, own=own, leaving=None), egress_rules(OUTSIDE, own=own, leaving=leaving)
    addresses = ("10.0.0.5", "10.0.1.9", "10.0.2.1", "198.51.100.1", "203.0.113.1", "203.0.113.200", "203.0.113.201")
    for address, protocol, port in itertools.product(addresses, PROTOCOLS, (50, 60, 5432, 9999)):
        expected = reaches(whole, address, protocol, port) and passes(leaving, IPv4Address(address), protocol, port)
        assert reaches(narrow, address, protocol, port) == expected, (address, protocol, port)


def test_a_policy_has_a_bound() -> None:
    many = [OutsideNetwork(network=IPv4Network((0x08000000 + number, 32)), without=()) for number in range(ENTRIES_MAX + 1)]
    assert len(egress_rules(OUTSIDE, own=False, leaving=(rule(*many[1:]),))) == ENTRIES_MAX
    with pytest.raises(LimitExceeded):
        egress_rules(OUTSIDE, own=False, leaving=(rule(*many),))


def test_an_instance_reaches_its_own_block_and_is_reached_by_the_gateway_alone() -> None:
    spec = instance_policy(KEY, BLOCKS[1], [])["spec"]
    assert spec["podSelector"] == {"matchLabels": instance_labels(KEY)}
    assert (spec["policyTypes"], spec["ingress"]) == (["Ingress", "Egress"], [{"from": [NODE_POD]}])
    (gateway,) = spec["egress"]
    assert gateway["to"] == [NODE_POD]
    reached = [port for port in range(1, 65536) if has_port(gateway, "TCP", port)]
    assert reached == [OPEN_PORT, *range(BLOCKS[1], BLOCKS[2])]


def test_without_a_network_it_reaches_the_gate_alone() -> None:
    spec = instance_policy(KEY, None, [])["spec"]
    assert (spec["ingress"], spec["egress"]) == ([], [{"to": [NODE_POD], "ports": [{"protocol": "TCP", "port": OPEN_PORT}]}])


def test_the_chart_opens_exactly_the_gateways_ports() -> None:
    text = (Path(__file__).parents[5] / "packaging/helm/veil-member/templates/policies.yaml").read_text()
    (entering,) = next(one for one in yaml.safe_load_all(text) if one["metadata"]["name"] == "veil-node")["spec"]["ingress"]
    assert entering["ports"] == [
        {"protocol": one, "port": OPEN_PORT, "endPort": BLOCKS[-1] + BLOCK_PORTS - 1} for one in PROTOCOLS
    ]
    assert has_port(entering, "TCP", CLOSED_PORT), "only a pod's own policy may close it, or the gate would prove nothing"
