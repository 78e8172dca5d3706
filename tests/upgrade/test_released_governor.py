"""A registry with the Governor and the channel of a released version is brought up to date with the commands that Veil names."""

import json
import subprocess
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest

from tests.e2e.cluster.dev_cluster import ROOT
from tests.integration.cli.registry_place import DELAY_S, Place
from tests.upgrade.released import RELEASES
from veil.base.settings.loading import write_settings
from veil.base.types import Address
from veil.cluster.chain import artifacts
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.governance import deploy
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.channel.contract import channel_creation

pytestmark = pytest.mark.chain
VOTING_S = 7 * 24 * 3600


def released(name: str, today: artifacts.Artifact) -> artifacts.Artifact:
    shown = subprocess.check_output(["git", "show", f"{RELEASES['0.3.0']}:contracts/artifacts/{name}.json"], cwd=ROOT)
    return replace(today, bytecode=bytes.fromhex(json.loads(shown)["bytecode"][2:]))


async def two_contracts(sender: Sender) -> Address:
    extension = await deploy.deploy_contract(sender, artifacts.load("VeilRegistryExtension").bytecode)
    return await deploy.deploy_contract(sender, deploy.code_creation("VeilRegistry", extension))


@pytest.fixture
async def place(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> AsyncIterator[Place]:
    """The node's operator has every role and the only vote."""
    chain, signer, load = DevChain(tmp_path / "chain"), LocalSigner.generate(), artifacts.load
    await chain.start()
    await chain.fund(signer.address)
    me = signer.address
    governance = deploy.Governance(admin=me, guardian=me, proposers=(), voters=[me], delay_s=DELAY_S)
    with (
        patch.object(artifacts, "load", lambda name: released(name, load(name))),
        patch.object(deploy, "deploy_code", two_contracts),
    ):
        made = await deploy.deploy_governed([chain.rpc_url], signer, governance=governance, channel=channel_creation)
    found = Place(chain, tmp_path, capsys)
    found.home.mkdir()
    signer.save(found.home / "operator.key")
    settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": chain.rpc_url, "VEIL_CONTRACT_ADDRESS": made.registry}
    write_settings(found.home, settings | {"VEIL_CONTRACT_BLOCK": str(made.block)})
    yield found
    await chain.stop()


async def carry(place: Place, *printing: str) -> None:
    """What the command prints is proposed, accepted and done."""
    code, out, err = await place.veil(*printing, "--dir", str(place.home))
    assert code == 0, err
    (place.root / "call.json").write_text(out)
    await place.wait(1)
    proposal = (await place.node("registry", "propose", str(place.root / "call.json"), "--reason", "newer"))["proposal"]
    await place.wait(1)
    await place.node("registry", "vote", proposal, "for")
    await place.wait(VOTING_S + 1)
    operation = (await place.node("registry", "schedule", proposal))["operation"]
    await place.wait(DELAY_S + 1)
    await place.node("registry", "execute", operation)


async def advice(place: Place) -> list[str]:
    """The commands that `veil doctor` names for the registry, by their third word."""
    _, out, _ = await place.veil("doctor", "--dir", str(place.home), "-o", "json")
    return [one["todo"].split("`")[1].split()[2] for one in json.loads(out)["checks"] if one["check"] == "registry"]


async def test_what_is_superseded_is_named_and_replaced(place: Place) -> None:
    before = await place.node("registry", "status")
    assert (before["codeOfThisRelease"], before["implementationOfRelease"]) == (["registry", "timelock"], "0.2.0 or 0.3.0")
    assert await advice(place) == ["set-delay", "upgrade", "governor", "channel"]
    _, out, err = await place.veil("registry", "upgrade", "--only-code", "--dir", str(place.home), "-o", "json")
    assert (f"Governor {before['governor']}" in err, f"channel {before['channel']}" in err) == (True, True)

    for_a_vote = ("--print-call", "--from", before["timelock"])
    await carry(place, "registry", "upgrade", "--code", json.loads(out)["implementation"], *for_a_vote)
    await place.refused(3, "is not this release's Governor", "registry", "governor", "--code", before["governor"])
    await carry(place, "registry", "governor")
    await place.node("policy", "set", "--channel", (await place.node("registry", "channel"))["channel"])
    await carry(place, "registry", "set-delay", str(14 * 24 * 3600), *for_a_vote)

    after = await place.node("registry", "status")
    assert after["codeOfThisRelease"] == ["registry", "implementation", "timelock", "governor", "channel"]
    assert after["timelockRoles"]["PROPOSER_ROLE"] == after["timelockRoles"]["EXECUTOR_ROLE"] == [after["governor"]]
    assert (after["voters"], await advice(place)) == (before["voters"], [])
