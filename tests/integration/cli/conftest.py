"""What the tests of the command line on a real chain share."""

import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from eth_account import Account

from tests.integration.chain.organisations.founded import founded_on
from tests.integration.cli.members import Members
from tests.integration.cli.registry_place import DELAY_S, Place
from veil.base.identity import Identity, peer_id_text
from veil.base.settings.loading import write_settings
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.chain.transactions.signer import LocalSigner


@pytest.fixture
async def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> AsyncIterator[Place]:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    found = Place(chain, tmp_path, capsys)
    admin, operator, identity = LocalSigner.generate(), LocalSigner.generate(), Identity.generate()
    for account in (admin, operator):
        await chain.fund(account.address)
    keystore = Account.encrypt(admin._account.key, "a passphrase", kdf="pbkdf2", iterations=1000)  # quick to open again
    found.admin.write_text(json.dumps(keystore))
    found.admin.chmod(0o600)
    passphrase = tmp_path / "passphrase"
    passphrase.write_text("a passphrase\n")
    passphrase.chmod(0o600)
    monkeypatch.setenv("VEIL_KEYSTORE_PASSPHRASE_FILE", str(passphrase))
    found.home.mkdir()
    identity.save(found.home / "peer.key")
    operator.save(found.home / "operator.key")
    found.peer = peer_id_text(identity.peer_id)
    deployed = await found.told(
        "cluster", "deploy", "--rpc", chain.rpc_url, "--keystore", str(found.admin), "--delay-s", str(DELAY_S)
    )
    settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": chain.rpc_url, "VEIL_CONTRACT_ADDRESS": deployed["registry"]}
    write_settings(found.home, settings | {"VEIL_CONTRACT_BLOCK": str(deployed["block"])})
    yield found
    await chain.stop()


@pytest.fixture
async def members(place: Place) -> AsyncIterator[Members]:
    async with founded_on(place.chain) as founded:
        await founded.join("beta", "alpha")
        await founded.join("gamma", "alpha", "beta")
        await founded.join("second", "alpha", kind=JoinKind.NODE)
        where = {"VEIL_CONTRACT_ADDRESS": founded.deployment.registry, "VEIL_CONTRACT_BLOCK": str(founded.deployment.block)}
        write_settings(place.home, {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": place.chain.rpc_url, **where})
        yield Members(place, founded)
