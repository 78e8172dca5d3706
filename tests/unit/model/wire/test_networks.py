"""A network in a message is one, in one form: it becomes a rule of the firewall on machines of others."""

from ipaddress import IPv4Network
from typing import Any

import cbor2
import pytest

from veil.errors import WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.network_policies import OutsideNetwork

TAG = "veil/outside-network.1"


def read(network: Any, *without: Any) -> OutsideNetwork:
    return decode(cbor2.dumps([TAG, network, [*without]], canonical=True), OutsideNetwork)


def test_networks_are_read_as_such() -> None:
    given = read("8.0.0.0/8", "8.8.8.8/32")
    assert given == OutsideNetwork(network=IPv4Network("8.0.0.0/8"), without=(IPv4Network("8.8.8.8/32"),))
    assert cbor2.loads(encode(given)) == [TAG, "8.0.0.0/8", ["8.8.8.8/32"]]


@pytest.mark.parametrize(
    "other",
    [
        "0.0.0.0/0 accept #",
        "0.0.0.0/0 accept\n}\n}\ntable inet anything { }\n#",
        "8.0.0.0/8\n",
        "nonsense",
        "",
        "::/0",
        "8.8.8.8",
        "8.8.8.8/8",
        "8.0.0.0/255.0.0.0",
        b"8.0.0.0/8",
        134744072,
        None,
        ["8.0.0.0/8"],
    ],
)
def test_whatever_else_is_refused(other: Any) -> None:
    with pytest.raises(WireInvalid):
        read(other)
    with pytest.raises(WireInvalid):
        read("8.0.0.0/8", other)
