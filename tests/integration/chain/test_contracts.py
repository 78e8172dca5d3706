"""The contracts' own tests, a short run of them (`make test-contracts` runs the whole), and the pause, from the ABI."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak
from eth_utils.abi import get_abi_input_types

from veil.cluster.chain import artifacts
from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.chain.governance.time_to_leave import DELAY_S

pytestmark = pytest.mark.chain
CONTRACTS = Path(__file__).parents[3] / "contracts"
FORGE = CONTRACTS / "node_modules" / "@foundry-rs" / "forge-linux-amd64" / "bin" / "forge"

WORKS_WHILE_PAUSED = {
    "grantRole",
    "revokeRole",
    "renounceRole",
    "setRoleAdmin",
    "unpause",
    "upgradeToAndCall",
    "initialize",
    "found",
    "setCouncil",
    "setValidator",
    "withdrawValidator",
}


def test_the_storage_layout_is_the_committed_one() -> None:
    done = subprocess.run(["node", "layout.js"], cwd=CONTRACTS, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.timeout(600)
def test_forge_finds_nothing_in_a_short_run_of_what_is_committed() -> None:
    """It compiles the sources as `make contracts` does, so that its own code shows whether the artifacts are theirs."""
    environment = {**os.environ, "FOUNDRY_PROFILE": "short"}
    done = subprocess.run(
        [FORGE, "test"], cwd=CONTRACTS, env=environment, capture_output=True, text=True, timeout=540, check=False
    )
    assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-2000:]
    for artifact in (CONTRACTS / "artifacts").iterdir():
        committed = json.loads(artifact.read_bytes())
        compiled = json.loads((CONTRACTS / "out" / f"{artifact.stem}.sol" / artifact.name).read_bytes())
        assert committed["bytecode"] == compiled["bytecode"]["object"], f"{artifact.name}: run `make contracts`"
        assert all(item in committed["abi"] for item in compiled["abi"]), f"{artifact.name}: run `make contracts`"


def test_forge_lets_operators_leave_within_the_delay_that_a_new_timelock_gets() -> None:
    assert f"DELAY_S = {DELAY_S / 86_400:g} days;" in (CONTRACTS / "test" / "LeavingInvariants.t.sol").read_text()


async def test_a_pause_stops_every_write_and_nothing_else(deployed: Any) -> None:
    admin = await deployed.client(0)
    await admin.set_paused(True)
    enforced = bytes(keccak(b"EnforcedPause()")[:4])
    stopped = []
    for item in artifacts.load("VeilRegistry").abi:
        if item["type"] != "function" or item["name"] == "pause":
            continue
        types = get_abi_input_types(item)
        call = {
            "from": admin.operator,
            "to": deployed.registry,
            "data": "0x" + (_selector(item["name"], types) + abi_encode(types, [_empty(one) for one in types])).hex(),
        }
        try:
            await deployed.rpc.call(str, "eth_call", call, "latest")
            refused = False
        except RpcRefused as error:
            refused = error.revert.startswith(enforced)
        writes = item["stateMutability"] not in ("view", "pure") and item["name"] not in WORKS_WHILE_PAUSED
        assert refused == writes, item["name"]
        stopped += [item["name"]] if refused else []
    assert len(stopped) > 30


def _selector(name: str, types: list[str]) -> bytes:
    return bytes(keccak(f"{name}({','.join(types)})".encode())[:4])


def _empty(kind: str) -> Any:
    """The least value of a type."""
    if kind.endswith("[]"):
        return []
    if kind.startswith("("):
        return tuple(_empty(one) for one in kind[1:-1].split(","))
    if kind == "address":
        return "0x" + "0" * 40
    if kind == "bool":
        return False
    return b"" if kind == "bytes" else bytes(int(kind[5:])) if kind.startswith("bytes") else 0
