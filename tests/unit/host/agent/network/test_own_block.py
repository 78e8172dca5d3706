"""A node's block of the Pod network hides nothing that its machine uses."""

from ipaddress import IPv4Network
from pathlib import Path

import pytest

from veil.base.settings.values import USUAL_POD_NETWORK, pod_network
from veil.host.agent.network.own_block import OwnBlock
from veil.model.wire.peers.services import ADDRESS_BLOCKS_MAX

TABLE = "head\neth0 0001300A 0 1 0 0 0 00FFFFFF\nveth1 0200300A 0 1 0 0 0 FFFFFFFF\n"
"""The LAN is block 1, and a container has an address of block 0."""


@pytest.mark.parametrize(
    ("number", "block"), [(None, None), (0, "10.48.0.0/24"), (1, None), (2, None), (ADDRESS_BLOCKS_MAX - 1, "10.63.255.0/24")]
)
def test_it_is_used_unless_a_route_or_the_subnet_has_it(tmp_path: Path, number: int | None, block: str | None) -> None:
    (table := tmp_path / "route").write_text(TABLE)
    found = OwnBlock(USUAL_POD_NETWORK, lambda: number, IPv4Network("10.48.2.0/24"), table).find()
    assert found == (block and IPv4Network(block))


@pytest.mark.parametrize("text", ["10.48.0.0/16", "10.0.0.0/8", "8.0.0.0/12", "127.0.0.0/12", "198.16.0.0/12"])
def test_the_network_is_private_and_has_all_blocks(text: str) -> None:
    with pytest.raises(ValueError, match="must be a /12"):
        pod_network(text)
