"""A multisig on a chain, and what its app does with a printed call: it is loaded, signed by owners, and made."""

import json
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from eth_abi.abi import encode as abi_encode
from eth_account.messages import encode_defunct
from web3 import Web3

from veil.base.types import Address
from veil.cluster.chain.governance.deploy import sending
from veil.cluster.chain.governance.unsigned import checksum
from veil.cluster.chain.transactions.signer import LocalSigner

HERE = Path(__file__).parent
SOLC = HERE.parents[2] / "contracts" / "node_modules" / ".bin" / "solcjs"


def compiled(into: Path) -> tuple[list[Any], bytes]:
    """Interface and code of Multisig.sol."""
    arguments = ["--bin", "--abi", "--optimize", "--base-path", str(HERE), "-o", str(into), str(HERE / "Multisig.sol")]
    subprocess.run([str(SOLC), *arguments], check=True, capture_output=True, timeout=60)
    made = into / "Multisig_sol_Multisig"
    return json.loads(made.with_suffix(".abi").read_text()), bytes.fromhex(made.with_suffix(".bin").read_text())


class Multisig:
    """``payer``: brings the signatures. It needs no right for that."""

    def __init__(self, rpc: str, address: Address, abi: list[Any], payer: LocalSigner) -> None:
        self.address = address
        self._rpc, self._payer = rpc, payer
        self._contract: Any = Web3(Web3.HTTPProvider(rpc)).eth.contract(address=address, abi=abi)  # type: ignore[call-overload]

    @classmethod
    async def deploy(cls, rpc: str, made: tuple[list[Any], bytes], owners: Sequence[LocalSigner], payer: LocalSigner) -> Multisig:
        """One in which more than half of ``owners`` have to sign."""
        arguments = abi_encode(["address[]", "uint256"], [[owner.address for owner in owners], len(owners) // 2 + 1])
        async with sending([rpc], payer) as sender:
            address = (await sender.send(None, made[1] + arguments)).contract
        assert address is not None
        return cls(rpc, address, made[0], payer)

    async def make(self, file: Path, *owners: LocalSigner) -> None:
        """The call in ``file``, signed by ``owners``. Raises Refused as the multisig does."""
        batch = json.loads(file.read_text())
        assert batch["meta"]["checksum"] == checksum(batch)
        assert batch["meta"]["createdFromSafeAddress"] == self.address
        (call,) = batch["transactions"]
        what = (call["to"], int(call["value"]), bytes.fromhex(call["data"][2:]))
        message = encode_defunct(self._contract.functions.toSign(*what).call())
        by_address = sorted(owners, key=lambda owner: owner.address.lower())
        signatures = [bytes(owner._account.sign_message(message).signature) for owner in by_address]
        async with sending([self._rpc], self._payer) as sender:
            data = self._contract.encode_abi("execute", [*what, signatures])
            await sender.send(self.address, bytes.fromhex(data[2:]))
