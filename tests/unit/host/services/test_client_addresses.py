"""Which address a server sees of its client."""

from ipaddress import IPv4Address, IPv4Network

import pytest

from veil.base.types import PeerId
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.client_addresses import STAND_INS, PodEnd, pod_end
from veil.host.services.state import CarrierState

PODS = IPv4Network("10.48.0.0/12")
SERVER = "10.48.1.2"


def test_each_pair_of_client_and_server_has_a_stand_in_of_its_own() -> None:
    pairs = [(server, client) for server in (SERVER, "10.48.1.254") for client in ("10.48.0.2", "10.63.255.254")]
    stand_ins = [IPv4Address(pod_end(server, "veth1", client, PODS).host) for server, client in pairs]
    assert len(set(stand_ins)) == len(pairs)
    assert all(stand_in in STAND_INS for stand_in in stand_ins)
    assert [str(PODS[int(stand_in) & int(PODS.hostmask)]) for stand_in in stand_ins] == [client for _, client in pairs]


@pytest.mark.parametrize(
    ("link", "client", "network"),
    [
        ("", "10.48.0.2", PODS),
        ("veth1", "", PODS),
        ("veth1", SERVER, PODS),
        ("veth1", "10.88.0.2", PODS),
        ("veth1", "10.48.0.2", None),
    ],
)
def test_otherwise_the_server_sees_its_node(link: str, client: str, network: IPv4Network | None) -> None:
    assert pod_end(SERVER, link, client, network) == PodEnd(SERVER)


def test_a_node_can_name_only_addresses_of_its_own_block() -> None:
    near, far, stranger = (PeerId(bytes([number]) * 32) for number in range(3))
    lookups = Lookups(CarrierState(pod_network=str(PODS), block_numbers=((near, 0), (far, 1))))
    claimed = IPv4Address("10.48.0.2")
    assert [lookups.client_of(peer, claimed) for peer in (near, far, stranger)] == ["10.48.0.2", "", ""]
