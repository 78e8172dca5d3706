"""A registry of each release with earlier code takes objects from this one, is upgraded, and released programs read on."""

import asyncio
import json
import os
import subprocess
from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak

from tests.doubles.chain.registry import FAKE_PARTS
from tests.e2e.cluster.dev_cluster import PATIENCE_S
from tests.integration.geth.chain import Geth
from tests.pythons import python_of
from tests.upgrade.chain import Anvil, chain_in
from tests.upgrade.released import EACH_EARLIER_REGISTRY, check_out
from veil.base.identity import Identity
from veil.base.types import Address, Digest, Epoch, Generation, PeerId, Shard
from veil.cluster.chain import artifacts
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.events.pace import PollIntervals
from veil.cluster.chain.governance.deploy import CODE, deploy_code, sending
from veil.cluster.chain.governance.upgrades import execute_upgrade, schedule_upgrade, status
from veil.cluster.chain.records import Right, StakeTerms, role_id
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import Conflict
from veil.model.wire.nodes import prove_possession
from veil.model.wire.objects import KINDS, object_id

pytestmark = pytest.mark.chain
MANY = 20

_READ = """
import asyncio, json, sys
from pathlib import Path
from veil.chain.client import RegistryChain
if Path("veil/chain/reading.py").exists():
    from veil.chain.reading import read_registry
    from veil.chain.signer import LocalSigner
else:
    from veil.chain.events.history import read_registry
    from veil.chain.transactions.signer import LocalSigner
from veil.types import Address
async def read():
    chain = RegistryChain(sys.argv[1], Address(sys.argv[2]), LocalSigner.generate(), deploy_block=int(sys.argv[3]))
    await chain.start()
    projection = await read_registry(chain)
    print(json.dumps({row.object_id.hex(): [row.generation, row.envelope.decode()] for row in projection.objects(2)}))
    projection.close()
    await chain.close()
asyncio.run(read())
"""
"""Every workload that a program of that version finds."""


SPACE, WEB = object_id("default", ""), object_id("default", "web")
PEER = PeerId(b"peer" * 8)
FRIEND = Address("0x" + "12" * 20)


def hashed(text: str) -> Digest:
    return Digest(bytes(keccak(text.encode())))


def disputed(sequence: int) -> Digest:
    """The id of the dispute over an append of shard 7 against PEER."""
    subject = keccak(abi_encode(["uint8", "uint64"], [7, sequence]))
    return Digest(bytes(keccak(subject + PEER)))


@dataclass
class Old:
    """A registry with the code of a released version, and that version's tree."""

    release: str
    tree: Path
    chain: Anvil | Geth
    signer: LocalSigner
    registry: Address
    block: int

    async def client(self) -> RegistryChain:
        client = RegistryChain(
            self.chain.rpc_url, self.registry, self.signer, deploy_block=self.block, intervals=PollIntervals(poll_s=0.02)
        )
        await client.start()
        return client

    def read(self) -> dict[str, tuple[int, str]]:
        """The workloads as the released program sees them, after it checked the hash chain over all events."""
        command = [python_of(self.tree), "-c", _READ, self.chain.rpc_url, self.registry, str(self.block)]
        environment = {**os.environ, "PYTHONPATH": str(self.tree)}
        done = subprocess.run(
            command, cwd=self.tree, env=environment, capture_output=True, text=True, timeout=PATIENCE_S, check=False
        )
        assert done.returncode == 0, done.stderr
        return {key: (generation, envelope) for key, (generation, envelope) in json.loads(done.stdout).items()}


@pytest.fixture
async def chain(tmp_path: Path) -> AsyncIterator[Anvil | Geth]:
    async with chain_in(tmp_path / "chain") as started:
        yield started


@pytest.fixture(params=EACH_EARLIER_REGISTRY)
async def old(request: pytest.FixtureRequest, tmp_path: Path, chain: Anvil | Geth) -> Old:
    return await deployed_by(request.param, tmp_path, chain)


async def deployed_by(release: str, directory: Path, chain: Anvil | Geth) -> Old:
    tree = check_out(release, directory)
    signer = LocalSigner.generate()
    await chain.fund(signer.address)
    files = (tree / "contracts" / "artifacts").iterdir()
    code = {file.stem: bytes.fromhex(json.loads(file.read_text())["bytecode"][2:]) for file in files}
    async with sending([chain.rpc_url], signer) as sender:
        behind = b""
        for name in (name for name in CODE if name in code):
            implementation = (await sender.send(None, code[name] + behind)).contract
            behind = abi_encode(["address"], [implementation])
        call = keccak(b"initialize(address)")[:4] + abi_encode(["address"], [signer.address])
        made = await sender.send(None, code["ERC1967Proxy"] + abi_encode(["address", "bytes"], [implementation, call]))
    assert made.contract is not None
    return Old(release, tree, chain, signer, made.contract, made.block)


async def apply_many(client: RegistryChain, name: str) -> int:
    """Apply MANY new objects at once, and one that is refused; how many transactions that took."""
    rpc = client.endpoints.current()

    async def sent() -> int:
        return int(await rpc.call(str, "eth_getTransactionCount", client.operator, "latest"), 16)

    before = await sent()
    wanted = [client.apply_object(2, object_id("default", f"{name}{index}"), Generation(0), b"new") for index in range(MANY)]
    stale = client.apply_object(2, object_id("default", f"{name}-stale"), Generation(3), b"stale")
    *made, refused = await asyncio.gather(*wanted, stale, return_exceptions=True)
    assert made == [1] * MANY
    assert isinstance(refused, Conflict)
    return await sent() - before


async def test_many_objects_before_and_after_the_upgrade(old: Old) -> None:
    client = await old.client()
    await client.apply_object(KINDS["Namespace"], object_id("default", ""), Generation(0), b"space")
    together = MANY if old.release == "0.1.0" else 1
    assert await apply_many(client, "before") == together, "the first release takes one object in a transaction"
    async with sending([old.chain.rpc_url], old.signer) as sender:
        code = await deploy_code(sender)
        await sender.send(old.registry, client.encode("upgradeToAndCall", code, b""))
    assert await apply_many(client, "between") == together, "a client finds out once"
    await client.close()
    client = await old.client()
    assert await apply_many(client, "after") == 1
    assert await client.apply_object(2, object_id("default", "before0"), Generation(1), b"changed") == 2
    await client.close()
    made = [f"{name}{index}" for name in ("before", "between", "after") for index in range(MANY)]
    found = {object_id("default", name).hex(): (1, "new") for name in made}
    assert old.read() == found | {object_id("default", "before0").hex(): (2, "changed")}


VIEWS: tuple[tuple[str, tuple[Any, ...]], ...] = (
    ("getClusterPolicy", ()),
    ("getObject", (2, WEB)),
    ("getObject", (1, SPACE)),
    ("getNode", (PEER,)),
    ("nodeLabels", (PEER,)),
    ("memberCount", (FRIEND,)),
    ("downSigners", ()),
    ("stakeOf", (PEER,)),
    ("stakeTerms", ()),
    ("creditOf", (FRIEND,)),
    ("slashedPool", ()),
    ("getDispute", (disputed(2),)),
    ("getDispute", (disputed(3),)),
    ("placementSequence", (7,)),
    ("placementRoot", (7, 2)),
    ("placementSequence", (8,)),
    ("anchoredBy", (hashed("note"),)),
    ("rightsOf", (SPACE[:16], FRIEND)),
    ("ownerOf", (SPACE[:16],)),
    ("homePeersDigest", (SPACE[:16],)),
    ("decisionLimit", (SPACE[:16],)),
    ("isRestricted", ()),
    ("getEpoch", (2,)),
    ("activeEpoch", ()),
    ("imageRoot", ()),
    ("imageManifest", (hashed("image"),)),
    ("hasRole", (role_id("ARBITER"), FRIEND)),
    ("paused", ()),
)
"""What a registry holds, by the functions that the released version has."""


async def fill(client: RegistryChain, operator: Address) -> None:
    """Something of everything; a dispute is open, another rejected."""
    about: dict[str, Any] = {"accused": PEER, "evidence": hashed("evidence"), "bond_wei": 10**16}
    await client.apply_object(1, SPACE, Generation(0), b"space")
    await client.apply_object(2, WEB, Generation(0), b"web")
    await client.set_access(SPACE[:16], FRIEND, Right.WRITE)
    await client.register_node_with_proof(PEER, operator, bytes(64))
    with pytest.raises(Conflict):
        await client.approve_node_of(PEER, FRIEND)
    await client.approve_node_of(PEER, operator)
    await client.set_home_peers(SPACE[:16], [PEER])
    await client.set_node_labels(PEER, hashed("labels"))
    await client.stake(PEER, 10**18)
    for sequence in (1, 2, 3):
        await client.append_placements(Shard(7), sequence, hashed(f"root {sequence}"), 1, hashed("data"))
    await client.anchor_deployment(hashed("note"))
    for sequence in (2, 3):
        await client.dispute_append(Shard(7), sequence, **about)
    await client.resolve_dispute(disputed(2), upheld=False, slash_wei=0, reason=hashed("reason"))
    await client.slash(PEER, 10**17, hashed("reason"))
    await client.pay_pool(FRIEND, 10**16)
    await client.set_stake_terms(StakeTerms(min_stake_wei=5, dispute_bond_wei=7, unbond_period_s=1000, resolve_period_s=500))
    await client.set_decision_limit(SPACE[:16], 9)
    for epoch in (1, 2):
        await client.publish_epoch(Epoch(epoch), hashed("epoch"), FAKE_PARTS)
    await client.set_image_root(hashed("images"), hashed("list"))
    await client.commit_image(hashed("image"), hashed("manifest"))
    await client.set_policy(b"policy")
    await client.grant_role("ARBITER", FRIEND)


async def refuses_what_came_later(client: RegistryChain) -> None:
    """A registry of the first release knows no payees and no other operators."""
    assert await client.payee_of(PEER) is None
    for newer in (client.set_payee(PEER, FRIEND), client.set_operator(PEER, FRIEND, bytes(64))):
        with pytest.raises(Conflict, match="earlier release"):
            await newer


async def serves_the_earlier_stack(client: RegistryChain, name: str) -> None:
    """Its clients know three functions, by these signatures and no artifact."""

    def call(signature: str, *arguments: Any) -> bytes:
        types = [one for one in signature.partition("(")[2][:-1].split(",") if one]
        return keccak(signature.encode())[:4] + abi_encode(types, arguments)

    await client.sender.send(client.registry, call("registerNode(bytes32,address)", hashed(name), client.operator))
    await client.sender.send(client.registry, call("anchorDeployment(bytes32)", hashed(name)))
    assert (await client.read("getNode", hashed(name)))[0] == await client.read("anchoredBy", hashed(name)) == client.operator
    assert await client._ask(call("getClusterPolicy()")) == abi_encode(["bytes"], [b"policy"])


async def answers(client: RegistryChain) -> dict[str, bytes]:
    """Byte for byte."""
    asked = [(name, calldata(name, *arguments)) for name, arguments in VIEWS]
    return {f"{name} {call.hex()}": await client._ask(call) for name, call in asked}


async def test_everything_is_there_after_an_upgrade_through_the_timelock(old: Old) -> None:
    client, who, delay_s = await old.client(), old.signer.address, 10 * 24 * 3600
    await fill(client, who)
    if old.release == "0.1.0":
        await refuses_what_came_later(client)
    async with sending([old.chain.rpc_url], old.signer) as sender:
        arguments = abi_encode(["uint256", "address[]", "address[]", "address"], [delay_s, [who], [who], "0x" + "0" * 40])
        made = await sender.send(None, artifacts.load("TimelockController").bytecode + arguments)
    assert made.contract is not None
    await client.grant_role("DEFAULT_ADMIN_ROLE", made.contract)
    await client.revoke_role("DEFAULT_ADMIN_ROLE", who)
    assert old.release in (await status(client)).earlier_release
    await serves_the_earlier_stack(client, "before")
    before = await answers(client)
    code, operation = await schedule_upgrade(client)
    assert operation is not None
    with pytest.raises(Conflict):
        await execute_upgrade(client, code)
    await old.chain.pass_s(delay_s)
    await execute_upgrade(client, code)
    assert await answers(client) == before
    now = await status(client)
    assert ("implementation" in now.released, now.earlier_release) == (True, "")
    await serves_the_earlier_stack(client, "after")

    # it goes on from there, by the new rules
    assert not await client.payee_of(PEER)
    await client.append_placements(Shard(7), 4, hashed("root 4"), 1, hashed("data"))
    assert await client.dispute_append(Shard(7), 2, accused=PEER, evidence=hashed("proof"), bond_wei=10**16) == disputed(2)
    await client.resolve_dispute(disputed(3), upheld=True, slash_wei=10**17, reason=hashed("reason"))
    await client.set_namespace_owner(SPACE[:16], FRIEND)
    assert (await client.offered_owner(SPACE[:16]), (await client.namespace_owner(SPACE[:16])).address) == (FRIEND, who)
    await client.add_evidence(disputed(2), hashed("more"))
    await client.set_operator(PEER, FRIEND, bytes(64))
    assert (await client.offered_operator(PEER), await client.organisation_of(who)) == (FRIEND, who)
    await client.take_turn(Shard(7))
    await client.close()
    assert old.read() == {WEB.hex(): (1, "web")}, "a released node follows the new events"


async def test_an_upgraded_registry_names_its_organisations_and_the_last_release_reads_on(
    tmp_path: Path, chain: Anvil | Geth
) -> None:
    old = await deployed_by("0.7.0", tmp_path, chain)
    client, who, identity = await old.client(), old.signer.address, Identity.generate()
    await client.register_node_with_proof(identity.peer_id, who, prove_possession(identity, client.cluster, who))
    await client.approve_node(identity.peer_id)
    await client.apply_object(KINDS["Namespace"], SPACE, Generation(0), b"space")
    before = await status(client)
    assert (before.earlier_release, before.council) == ("0.4.0 to 0.7.0", None)
    with pytest.raises(Conflict, match="earlier release"):
        await client.record_nodes(who, [identity.peer_id])

    await schedule_upgrade(client)
    await client.record_nodes(who, [identity.peer_id])
    await client.rename_organisation(who, "acme")
    await client.apply_object(2, WEB, Generation(0), b"after")

    with closing(await read_registry(client)) as projection:
        assert [(row.id, row.name, row.seat) for row in projection.organisations()] == [(who, "acme", identity.peer_id)]
    assert await asyncio.to_thread(old.read) == {WEB.hex(): (1, "after")}
    await client.close()


async def test_a_registry_of_four_contracts_is_named_and_upgraded(tmp_path: Path, chain: Anvil | Geth) -> None:
    old = await deployed_by("0.8.0", tmp_path, chain)
    client = await old.client()
    await client.apply_object(KINDS["Namespace"], SPACE, Generation(0), b"space")
    assert (await status(client)).earlier_release == "0.8.0"
    await schedule_upgrade(client)
    await client.apply_object(2, WEB, Generation(0), b"after")
    assert (await status(client)).earlier_release == ""
    assert await asyncio.to_thread(old.read) == {WEB.hex(): (1, "after")}
    await client.close()
