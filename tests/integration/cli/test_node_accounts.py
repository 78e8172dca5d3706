"""Who operates a node and who is paid its stake, changed with `veil` on a real anvil."""

import json
import shlex
from pathlib import Path

import pytest

from tests.doubles.chain.registry import FAKE_PARTS
from tests.doubles.disk_key import DISK_KEY
from tests.integration.cli.registry_place import Place, make
from veil.base.identity import Identity
from veil.base.settings.loading import load_settings
from veil.base.types import Address, Digest, Epoch
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.governance.deploy import sending
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.released.node_info import NodeInfoV3
from veil.model.store.journal import Journal
from veil.model.wire.codec import encode
from veil.model.wire.nodes import NodeInfo, prove_possession
from veil.model.wire.signed import sign

pytestmark = pytest.mark.chain
DAY_S = 24 * 3600


async def an_account(place: Place, name: str) -> tuple[Address, Path]:
    """With ether, and its key in a file."""
    signer, path = LocalSigner.generate(), place.root / name
    signer.save(path)
    await place.chain.fund(signer.address)
    return signer.address, path


async def test_a_cold_account_is_paid_what_a_node_s_key_cannot_reach(place: Place) -> None:
    cold, cold_key = await an_account(place, "cold.key")
    as_cold = ("--keystore", str(cold_key))
    await place.refused(1, "not registered", "node", "payee")
    hot = (await place.node("node", "register"))["operator"]
    await place.as_admin("node", "approve", place.peer)
    assert (await place.node("node", "payee"))["payee"] == hot
    await place.refused(1, f"the node's operator {hot} does", "node", "payee", cold, *as_cold)
    assert (await place.node("node", "payee", cold))["payee"] == cold
    assert (await place.node("node", "stake", "1.5", *as_cold))["stakeEther"] == "1.5"
    await place.refused(1, f"the node's payee {cold} does", "node", "payee", hot)
    await place.refused(1, f"the node's payee {cold} does", "node", "operator", cold)

    await place.node("node", "leave")
    await place.wait(8 * DAY_S)
    code, out, err = await place.veil("node", "leave", "--dir", str(place.home))
    assert (code, cold in out, "veil node withdraw" in err) == (0, True, True), err
    await place.refused(1, "credited with nothing", "node", "withdraw")
    assert (await place.node("node", "withdraw", *as_cold))["paidOutEther"] == "1.5"


async def test_a_node_goes_on_with_another_operator_s_key(place: Place) -> None:
    following, following_key = await an_account(place, "following.key")
    registered = await place.node("node", "register")
    await place.refused(1, "the node is Pending", "node", "operator", following)
    await place.as_admin("node", "approve", place.peer)
    await place.node("node", "stake", "1")
    former, as_following = registered["operator"], ("--keystore", str(following_key))
    await place.refused(1, f"the node's operator {former} does", "node", "operator", following, *as_following)
    offer = await place.node("node", "operator", following)
    assert (offer["state"], offer["operator"], offer["offeredTo"]) == ("Offered", former, following)
    assert (await place.node("node", "operator", former))["state"] == "Withdrawn"
    await place.refused(1, f"the node's operator {former} does", "node", "operator", following, *as_following)
    _, _, err = await place.veil("node", "operator", following, "--dir", str(place.home))
    assert ("only an offer" in err, "start the node again" in err) == (True, False)
    code, _, err = await place.veil(*shlex.split(err.split("`")[1])[1:-1], str(following_key))
    assert (code, f"with the key of {following}" in err) == (0, True), err

    await place.refused(1, "does not operate node", "node", "leave", "--now")
    following_key.replace(place.home / "operator.key")
    found = {**registered, "operator": following, "payee": following, "status": "Active", "stakeEther": "1"}
    assert await place.node("node", "register") == found, "its proof is valid, or the registry would refuse another"
    assert await place.node("node", "operator", following) == found, "again is the same"
    assert (await place.node("node", "leave", "--now"))["status"] == "Leaving"


async def test_a_multisig_that_is_paid_names_the_operator(place: Place) -> None:
    safe, (following, following_key) = await place.account(), await an_account(place, "following.key")
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    await place.node("node", "payee", safe)
    change = ("node", "operator", following, "--print-call", "--dir", str(place.home))
    code, _, err = await place.veil(*change, "--from", following)
    assert (code, f"payee {safe} does" in err) == (1, True), err
    for who in ((), ("--from", safe)):
        code, out, err = await place.veil(*change, *who)
        assert (code, "nothing was sent" in err, "only an offer" in err) == (0, True, True), err
    assert json.loads(out)["meta"]["description"].startswith(f"setOperator(peerID: {place.peer}, operator: {following}")
    await make(place, json.loads(out))
    await place.node("node", "operator", following, "--keystore", str(following_key))
    assert (await place.node("node", "payee", "--peer", place.peer))["operator"] == following


async def test_a_journal_that_was_lost_does_not_get_the_key_share_back(place: Place) -> None:
    """The registry forgets which journal has it when the operator changes."""
    (following, following_key), journal = await an_account(place, "following.key"), Journal(place.home / "journal.db", DISK_KEY)
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    identity = Identity.load(place.home / "peer.key")
    info = NodeInfo(peer=identity.peer_id, sequence=1, name="node-1", addresses=(), journals=((1, journal.id),))
    async with place.chain_of_operator() as chain:
        await chain.publish_node_info(identity.peer_id, encode(sign(identity, chain.cluster, NodeInfoV3.of(info))))
    admin = RegistryChain([place.chain.rpc_url], chain.registry, place.admin_signer())
    await admin.start()
    await admin.publish_epoch(Epoch(1), Digest(b"e" * 32), FAKE_PARTS)
    await admin.close()
    lost = place.home / "journal.db"
    lost.rename(place.root / "lost.db")
    await place.refused(1, "belongs to another journal", "node", "operator", following)
    (place.root / "lost.db").rename(lost)
    both = await place.node("node", "operator", following, "--accept-with", str(following_key))
    assert both["operator"] == following, "beside the node that uses it"
    journal.close()


async def test_an_administrator_gives_a_squatted_node_to_its_operator(place: Place) -> None:
    operator, peer = LocalSigner.load(place.home / "operator.key").address, Identity.load(place.home / "peer.key").peer_id
    squatter = LocalSigner.generate()
    await place.chain.fund(squatter.address)
    async with sending([place.chain.rpc_url], squatter) as sender:
        await sender.send(Address(load_settings(place.home).contract), calldata("registerNode", peer, squatter.address))
    await place.refused(1, f"veil node reassign {place.peer} {operator}", "node", "register")
    await place.refused(1, "NODE_ADMIN", "node", "reassign", place.peer, operator)
    assert (await place.as_admin("node", "reassign", place.peer, operator))["operator"] == operator
    await place.node("node", "register")
    assert (await place.as_admin("node", "approve", place.peer))["status"] == "Active"


async def test_a_node_that_an_administrator_registered_waits_for_its_operator(place: Place) -> None:
    identity = Identity.load(place.home / "peer.key")
    async with place.chain_of_operator() as chain, sending([place.chain.rpc_url], place.admin_signer()) as sender:
        proof = prove_possession(identity, chain.cluster, chain.operator)
        await sender.send(chain.registry, calldata("registerNodeWithProof", identity.peer_id, chain.operator, proof))
    await place.refused(1, "veil node register", "node", "approve", place.peer, "--keystore", str(place.admin))
    await place.node("node", "register")
    assert (await place.as_admin("node", "approve", place.peer))["status"] == "Active"


async def test_a_payee_leaves_with_the_stake_during_a_guardian_s_pause(place: Place) -> None:
    cold, cold_key = await an_account(place, "cold.key")
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    await place.node("node", "set-payee", cold)
    await place.node("node", "stake", "1")
    await place.as_admin("registry", "pause")
    leave = ("node", "leave", "--now", "--keystore", str(cold_key))
    assert (await place.node(*leave))["status"] == "Leaving"
    await place.wait(7 * DAY_S + 1)
    assert (await place.node(*leave))["paidOutEther"] == "1"
