"""The page "govern a registry together", typed as it stands by three organisations with a multisig of theirs."""

import json
import re
import shutil
import sys
from pathlib import Path

import pytest

from tests.integration.cli.multisig import Multisig, compiled
from tests.organisations.reader import Reader
from veil.base.types import Address
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.governance.time_to_leave import DELAY_S
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import Refused

pytestmark = [pytest.mark.chain, pytest.mark.timeout(600)]
PAGE = "how-to/govern-together.md"


async def test_three_organisations_govern_a_registry(tmp_path: Path) -> None:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    try:
        await _govern(chain, tmp_path)
    finally:
        await chain.stop()


async def _govern(chain: DevChain, root: Path) -> None:
    owners = [LocalSigner.generate() for _ in range(3)]
    payer, guardian = LocalSigner.generate(), LocalSigner.generate()
    for account in (payer, guardian, owners[0]):
        await chain.fund(account.address)
    made = compiled(root)
    safe = await Multisig.deploy(chain.rpc_url, made, owners, payer)
    arbiter = await Multisig.deploy(chain.rpc_url, made, owners[1:], payer)
    first, second, third = readers = [Reader(root / name, Path(sys.executable).parent) for name in ("first", "second", "third")]
    for reader in readers:
        reader.home.mkdir()
        reader.knows(RPC=chain.rpc_url, SAFE=safe.address, ARBITER=arbiter.address, GUARDIAN=guardian.address)
        reader.knows(NAME=reader.home.name, ADDRESS="127.0.0.1")
    payer.save(first.home / "payer.key")
    guardian.save(first.home / "guardian.key")

    await first.follow(PAGE, "1. Deploy")
    for reader in (second, third):
        shutil.copy(first.home / "node.env", reader.home)
    node = await third.follow("how-to/run-a-node.md", "1. Make its directory")
    await chain.fund(Address(re.findall(r"0x\w{40}", node)[0]))
    peer = re.findall(r"12D3KooW\w+", await third.follow("how-to/run-a-node.md", "2. Register it"))[0]
    for reader in readers:
        shown = await reader.follow(PAGE, "2. Check")
        assert re.search(r"codeOfThisRelease: +registry\n +implementation\n +timelock\n", shown)
        assert "operation:" not in shown
        assert shown.count(safe.address) == 6, "NODE_ADMIN, POLICY_ADMIN, KEY_ADMIN; proposes, executes, cancels"
        reader.knows(PEER=peer, ACCOUNT=owners[0].address)
    for reader in (second, third):
        await reader.follow(PAGE, "3. Sign together")
    files = [json.loads((reader.home / "approve.json").read_text()) for reader in (second, third)]
    assert files[0]["transactions"] == files[1]["transactions"]
    with pytest.raises(Refused):
        await safe.make(second.home / "approve.json", owners[0])
    await safe.make(second.home / "approve.json", owners[0], owners[2])
    assert (await second.types("veil node approve $PEER --print-call --from $SAFE")).err.count("status Active") == 1

    await second.follow(PAGE, "4. Change roles", line="grant")
    await safe.make(second.home / "grant.json", *owners[:2])
    assert await _coming(third) == f"{owners[0].address} gets the role NODE_ADMIN"
    await _wait(chain)
    await third.follow(PAGE, "4. Change roles", line="execute")
    await safe.make(third.home / "execute.json", *owners[1:])
    assert owners[0].address in (await third.types("veil registry role list")).out

    code = re.findall(r"implementation: +(0x\w+)", await first.follow(PAGE, "5. Upgrade", line="--only-code"))[0]
    second.knows(CODE=code)
    await second.follow(PAGE, "5. Upgrade", line="--code")
    await safe.make(second.home / "upgrade.json", *owners[:2])
    assert await _coming(third) == f"the registry's code becomes that at {code}"
    await third.follow(PAGE, "4. Change roles", line="cancel")
    await safe.make(third.home / "cancel.json", *owners[1:])
    assert (await third.follow(PAGE, "4. Change roles", line="changes")) == ""
    await safe.make(second.home / "upgrade.json", *owners[:2])
    await _wait(chain)
    await second.follow(PAGE, "5. Upgrade", line="--execute")
    await safe.make(second.home / "upgraded.json", *owners)
    assert re.search(rf"implementation: +{code}\n", (await third.types("veil registry status")).out)

    await first.follow(PAGE, "6. Pause")
    await safe.make(first.home / "unpause.json", *owners[:2])
    assert await _coming(third) == "the pause ends"


async def test_eleven_organisations_vote(tmp_path: Path) -> None:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    try:
        await _decide(chain, tmp_path)
    finally:
        await chain.stop()


async def _decide(chain: DevChain, root: Path) -> None:
    """Six are for it; the others do nothing."""
    payer, voters = LocalSigner.generate(), [LocalSigner.generate() for _ in range(11)]
    few = dict.fromkeys(("SAFE", "ARBITER", "GUARDIAN"), voters[0].address)
    readers = [Reader(root / f"organisation-{number}", Path(sys.executable).parent) for number in range(6)]
    for account in (payer, *voters):
        await chain.fund(account.address)
    for reader, voter in zip(readers, voters, strict=False):
        reader.home.mkdir()
        reader.knows(RPC=chain.rpc_url, VOTERS=",".join(one.address for one in voters), ACCOUNT=voters[1].address, **few)
        reader.knows(VEIL_DIR=str(reader.home), VEIL_NODE_NAME="admin")
        voter.save(reader.home / "voter.key")
        payer.save(reader.home / "payer.key")
    first = readers[0]
    timelock = re.findall(r"timelock: +(0x\w+)", await first.follow(PAGE, "More than ten"))[0]
    for reader in readers[1:]:
        shutil.copy(first.home / "node.env", reader.home)
    assert re.search(r"timelock\n +governor\n", await readers[1].follow(PAGE, "2. Check"))
    first.knows(TIMELOCK=timelock)
    await _wait(chain, 1)
    proposal = re.findall(r"proposal: +(\w+)", await first.follow(PAGE, "Decide", line="grant.json"))[0]
    await _wait(chain, 1)
    for reader in readers:
        reader.knows(PROPOSAL=proposal)
    for reader in readers[1:]:
        assert (await reader.types("veil registry vote $PROPOSAL for --keystore voter.key")).code == 0
    assert proposal in await first.follow(PAGE, "Decide", line="proposals")
    assert "0 against, 6 for, 0 abstain" in await first.follow(PAGE, "Decide", line="registry vote")
    await _wait(chain)
    first.knows(OPERATION=re.findall(r"operation: +(\w+)", await first.follow(PAGE, "Decide", line="schedule"))[0])
    await _wait(chain)
    await first.follow(PAGE, "Decide", line="execute")
    assert voters[1].address in (await first.types("veil registry role list")).out


async def _coming(reader: Reader) -> str:
    """What the one thing does that is scheduled; the reader knows its name from then on."""
    said = await reader.follow(PAGE, "4. Change roles", line="changes")
    ((name, does),) = re.findall(r"operation: +(\w+)\ndoes: +(.*)\n", said)
    reader.knows(OPERATION=name)
    return str(does)


async def _wait(chain: DevChain, seconds: int = DELAY_S) -> None:
    rpc = Rpc(chain.rpc_url)
    await rpc.find(object, "evm_increaseTime", seconds)
    await rpc.find(object, "evm_mine")
    await rpc.close()
