"""Only the code that a constructor makes passes as its code."""

from typing import Any

import pytest

from veil.cluster.chain.contract import code_creation
from veil.cluster.chain.governance.deploy import deploy_contract
from veil.cluster.chain.governance.released_code import is_made_by
from veil.cluster.chain.queries import code_at

pytestmark = pytest.mark.chain

ADDRESS_BYTES = 20


def with_own_address(code: bytes, place: int) -> bytes:
    """Returns a constructor of ``code`` that writes its own address over the bytes at ``place``."""
    size = len(code).to_bytes(2).hex()
    word = (place + ADDRESS_BYTES - 32).to_bytes(2).hex()
    keep_first_bytes = f"61{word}51 60a01c 60a01b"
    steps = f"61{size} 610020 6000 39 {keep_first_bytes} 3017 61{word}52 61{size} 6000 f3"
    return bytes.fromhex(steps).ljust(32, b"\0") + code


async def test_a_deployer_cannot_write_the_contracts_address_over_other_code(deployed: Any) -> None:
    """It can choose an address whose bytes jump over a check of rights."""
    client = await deployed.client()
    creation = code_creation("VeilCouncil", deployed.registry)
    honest = await deploy_contract(client.sender, creation)
    code = await code_at(client.endpoints, honest)
    forged = await deploy_contract(client.sender, with_own_address(code, 500))

    assert await code_at(client.endpoints, forged) == code[:500] + bytes.fromhex(forged[2:]) + code[500 + ADDRESS_BYTES :]
    assert await is_made_by(client.endpoints, honest, creation)
    assert not await is_made_by(client.endpoints, forged, creation)
