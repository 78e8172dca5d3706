"""NetworkPolicies in the firewall: the same addresses as in the process that carries connections, and room for everybody's."""

import random
import re
from ipaddress import IPv4Address, IPv4Network

import pytest

from tests.seeds import SEED
from veil.host.agent.network.policy_rules import ADDRESSES_A_RULE, RULES_MAX, Narrowed, narrowed
from veil.host.services.policies import Policies, passes
from veil.model.wire.network_policies import NamespacePolicies, OutsideNetwork, PolicyRule, PortRange, ReadPolicy, RuledWorkload

SUBNET = IPv4Network("10.88.0.0/24")
SPACES = {name: {"web": [SUBNET[number]]} for number, name in enumerate(("large", "other", "small"), 2)}
SHUT = ["  goto refuse", "  goto keep_out"]


def leaving(*rules: PolicyRule) -> Policies:
    read = ReadPolicy(selected=None, ingress=None, egress=rules)
    return Policies(NamespacePolicies(workloads=(RuledWorkload(name="web", peers=()),), policies=(read,)))


def to(*networks: OutsideNetwork, port: int = 0) -> PolicyRule:
    ports = (PortRange(protocol="TCP", first=port, last=port),) if port else ()
    return PolicyRule(selected=None, anybody=not networks, workloads=(), networks=networks, ports=ports, resolves=False)


def ports(count: int) -> Policies:
    """Of as many rules."""
    return leaving(*(to(port=number) for number in range(1, count + 1)))


def chain_of(namespace: str, made: Narrowed) -> list[str]:
    (address,) = SPACES[namespace]["web"]
    (number,) = [one.rpartition("narrowed")[2] for one in made.leaving if one.startswith(f"{address} ")]
    (found,) = re.findall(rf"chain narrowed{number} {{\n(.*?)\n}}", made.chains, re.S)
    return str(found).split("\n")


def test_an_address_is_let_through_here_and_there_or_nowhere() -> None:
    print(f"SEED={SEED}")
    chance = random.Random(SEED)

    def network() -> IPv4Network:
        """Of few addresses, so that they meet, and up to the last one that there is."""
        bits = chance.randrange(24, 33)
        at = chance.choice([1 << 24, int(SUBNET.network_address) - 128, 2**32 - 512]) + chance.randrange(512)
        return IPv4Network((at, bits), strict=False)

    for _ in range(200):
        outside = [
            OutsideNetwork(network=network(), without=tuple(network() for _ in range(chance.randrange(3))))
            for _ in range(chance.randrange(1, 4))
        ]
        policies = leaving(to(*outside))
        found = re.findall(r"([0-9.]+)-([0-9.]+)", narrowed({"large": SPACES["large"]}, {"large": policies}, [SUBNET]).chains)
        ranges = [(IPv4Address(first), IPv4Address(last)) for first, last in found]
        assert ranges == sorted(ranges)
        for one in outside:
            for address in (one.network[0], one.network[-1], *(end for but in one.without for end in (but[0], but[-1]))):
                for near in {max(int(address) - 1, 0), int(address), min(int(address) + 1, 2**32 - 1)}:
                    asked = IPv4Address(near)
                    expected = asked not in SUBNET and passes(policies.leaving("web"), asked, "TCP", 80)
                    assert any(first <= asked <= last for first, last in ranges) == expected, (asked, outside)


def test_whose_rules_have_no_room_is_closed_and_the_others_are_not() -> None:
    policies = {"large": ports(RULES_MAX + 1), "other": ports(7), "small": ports(3)}
    made = narrowed(SPACES, policies, [SUBNET])
    assert made.closed == ("large",)
    assert chain_of("large", made) == SHUT[:1]
    assert [len(chain_of(name, made)) for name in ("other", "small")] == [8, 4]


def test_where_not_all_have_room_those_with_few_rules_and_the_operators_own_do() -> None:
    policies = {"large": ports(RULES_MAX - 5), "other": ports(5), "small": ports(3)}
    assert narrowed(SPACES, policies, [SUBNET]).closed == ("large",)
    assert narrowed(SPACES, policies, [SUBNET], own={"large"}).closed == ("other",)


def test_workloads_with_the_same_rules_share_them() -> None:
    space = {f"w{number}": [SUBNET[number]] for number in range(2, 200)}
    said = ReadPolicy(selected=None, ingress=(), egress=(to(port=80),))
    policies = Policies(
        NamespacePolicies(workloads=tuple(RuledWorkload(name=name, peers=()) for name in space), policies=(said,))
    )
    made = narrowed({"a": space}, {"a": policies}, [SUBNET])
    assert (made.chains.count("chain"), len(made.leaving), len(made.entering)) == (2, 198, 198)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    ("count", "closed"), [(RULES_MAX * ADDRESSES_A_RULE // 2, ()), (RULES_MAX * ADDRESSES_A_RULE, ("large",))]
)
def test_a_rule_with_many_addresses_counts_as_several(count: int, closed: tuple[str, ...]) -> None:
    listed = tuple(OutsideNetwork(network=IPv4Network((number << 9, 24)), without=()) for number in range(1, count + 1))
    assert narrowed(SPACES, {"large": leaving(to(*listed))}, [SUBNET]).closed == closed
