"""A registry on a real anvil, and who administers it with `veil`."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.unit.cli.invocation import Ran
from veil.base.settings.loading import load_settings
from veil.base.types import Address
from veil.cli.main import run
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.transactions.keystore import open_signer
from veil.cluster.chain.transactions.signer import LocalSigner, Signer

DELAY_S = 3600
"""Of its timelock."""


class Place:
    """A chain, an administrator with an encrypted keystore, a node's directory with an operator's key."""

    def __init__(self, chain: DevChain, root: Path, capsys: pytest.CaptureFixture[str]) -> None:
        self.chain, self.root, self._capsys = chain, root, capsys
        self.home, self.admin = root / "node", root / "admin.json"
        self.peer = ""

    async def veil(self, *arguments: str) -> Ran:
        self._capsys.readouterr()
        code = await asyncio.to_thread(run, arguments)
        return Ran(code, *self._capsys.readouterr())

    async def told(self, *arguments: str) -> Any:
        """What a verb that works says with -o json."""
        code, out, err = await self.veil(*arguments, "-o", "json")
        assert code == 0, err
        return json.loads(out)

    async def node(self, *arguments: str) -> Any:
        return await self.told(*arguments, "--dir", str(self.home))

    async def as_admin(self, *arguments: str) -> Any:
        return await self.node(*arguments, "--keystore", str(self.admin))

    async def refused(self, code: int, said: str, *arguments: str) -> None:
        got, _, err = await self.veil(*arguments, "--dir", str(self.home))
        assert got == code, err
        assert said in err, err

    async def account(self) -> Address:
        """A new account that has ether."""
        address = LocalSigner.generate().address
        await self.chain.fund(address)
        return address

    def admin_signer(self) -> Signer:
        return open_signer(self.admin, passphrase_file=self.root / "passphrase")

    @asynccontextmanager
    async def chain_of_operator(self) -> AsyncIterator[RegistryChain]:
        settings, operator = load_settings(self.home, {}), LocalSigner.load(self.home / "operator.key")
        chain = RegistryChain(settings.rpc_urls, Address(settings.contract), operator, deploy_block=settings.contract_block)
        await chain.start()
        yield chain
        await chain.close()

    async def wait(self, seconds: int) -> None:
        rpc = Rpc(self.chain.rpc_url)
        await rpc.find(object, "evm_increaseTime", seconds)
        await rpc.find(object, "evm_mine")
        await rpc.close()


async def make(place: Place, batch: dict[str, Any]) -> None:
    """What a multisig does with a printed file, by an account that anvil lets anybody be."""
    rpc, safe = Rpc(place.chain.rpc_url), batch["meta"]["createdFromSafeAddress"]
    assert int(batch["chainId"]) == int(await rpc.call(str, "eth_chainId"), 16)
    await rpc.find(object, "anvil_impersonateAccount", safe)
    for call in batch["transactions"]:
        sent = {"from": safe, "to": call["to"], "value": hex(int(call["value"])), "data": call["data"]}
        tx_hash = await rpc.call(str, "eth_sendTransaction", sent)
        await rpc.find(object, "evm_mine")
        receipt = await rpc.call(dict[str, Any], "eth_getTransactionReceipt", tx_hash)
        assert receipt["status"] == "0x1"
    await rpc.close()
