"""`veil doctor` on the addresses of containers, beside the machine's routes."""

from pathlib import Path

import pytest

from veil.base.settings.loading import load_settings
from veil.cli.diagnosis.route_checks import SUBNETS, findings, free_subnet
from veil.client.command_line.check_results import CheckResult, Level
from veil.host.agent.network.networks import bridge_name

NEEDED = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:0", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}
HEADER = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT"
ROUTE = "{}\t{}\t00000000\t0001\t0\t0\t0\t{}\t0\t0\t0"
DEFAULT = "\n".join((ROUTE.format("eth0", "00000000", "00000000"), ROUTE.format("tun0", "00000000", "00000080")))
ELSEWHERE = ROUTE.format("eth0", "0001A8C0", "00FFFFFF")
PODMAN = ROUTE.format("podman0", "0000580A", "0000FFFF")
"""10.88.0.0/16, as a machine with the lowest byte first has it."""


def found(directory: Path, *routes: str, **values: str) -> list[CheckResult]:
    table = directory / "route"
    table.write_text("\n".join((HEADER, *routes, "")))
    return list(findings(load_settings(directory, NEEDED | values), table))


def test_podmans_default_network_is_named_with_what_to_do(tmp_path: Path) -> None:
    (finding,) = found(tmp_path, DEFAULT, ELSEWHERE, PODMAN)
    assert (finding.level, "10.88.0.0/16 (podman0)" in finding.message) == (Level.WARN, True)
    assert "VEIL_NETWORK_SUBNET" in finding.todo


@pytest.mark.parametrize("values", [{}, {"VEIL_NETWORK_SUBNET": "10.99.0.0/24"}])
def test_nothing_is_said_against_the_nodes_own_bridge_and_other_networks(tmp_path: Path, values: dict[str, str]) -> None:
    own = ROUTE.format(bridge_name(tmp_path / "networks"), "0000580A", "00FFFFFF")
    (finding,) = found(tmp_path, DEFAULT, ELSEWHERE, own, *([PODMAN] if values else []), **values)
    assert finding.level is Level.OK


def test_a_new_node_takes_addresses_that_nobody_has(tmp_path: Path) -> None:
    table = tmp_path / "route"
    table.write_text("\n".join((HEADER, DEFAULT, PODMAN, "")))
    assert free_subnet(table) == SUBNETS[0]
    table.write_text("\n".join((HEADER, DEFAULT, ROUTE.format("vpn0", "0000A20A", "0000FFFF"), "")))  # 10.162.0.0/16
    assert free_subnet(table) == SUBNETS[1]
    table.write_text("\n".join((HEADER, ROUTE.format("vpn0", "0000000A", "000000FF"), "")))  # 10.0.0.0/8
    assert free_subnet(table) == SUBNETS[2]
    assert free_subnet(tmp_path / "none") == SUBNETS[0]


def test_docker_chooses_addresses_itself(tmp_path: Path) -> None:
    assert found(tmp_path, PODMAN, VEIL_RUNTIME="docker") == []


def test_a_route_into_the_pod_network_is_named_unless_it_leads_to_a_container(tmp_path: Path) -> None:
    container, network = ROUTE.format("veth0", "0200500A", "FFFFFFFF"), "10.80.0.0/12"
    values = {"VEIL_POD_NETWORK": network, "VEIL_NETWORK_SUBNET": "10.99.0.0/24"}
    assert found(tmp_path, DEFAULT, container, **values)[0].level is Level.OK
    assert "overlaps with 10.88.0.0/16 (podman0)" in found(tmp_path, PODMAN, **values)[0].message
    assert "overlaps with VEIL_NETWORK_SUBNET" in found(tmp_path, VEIL_POD_NETWORK=network)[0].message
