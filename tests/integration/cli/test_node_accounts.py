"""Who operates a node and who is paid its stake, changed with `veil` on a real anvil."""

import json
from pathlib import Path

import pytest

from tests.doubles.chain.registry import FAKE_PARTS
from tests.integration.cli.registry_place import Place, make
from veil.chain.client import RegistryChain
from veil.chain.transactions.signer import LocalSigner
from veil.identity import Identity
from veil.store.journal import Journal
from veil.types import Address, Digest, Epoch
from veil.wire.codec import encode
from veil.wire.nodes import NodeInfo
from veil.wire.released.node_info import NodeInfoV3
from veil.wire.signed import sign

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
    code, _, err = await place.veil("node", "operator", following, "--dir", str(place.home))
    assert (code, f"with the key of {following}" in err) == (0, True), err

    await place.refused(1, "does not operate node", "node", "leave", "--now")
    following_key.replace(place.home / "operator.key")
    found = {**registered, "operator": following, "payee": following, "status": "Active", "stakeEther": "1"}
    assert await place.node("node", "register") == found, "its proof is valid, or the registry would refuse another"
    assert await place.node("node", "operator", following) == found, "again is the same"
    assert (await place.node("node", "leave", "--now"))["status"] == "Leaving"


async def test_a_multisig_that_is_paid_names_the_operator(place: Place) -> None:
    safe, following = await place.account(), await place.account()
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    await place.node("node", "payee", safe)
    change = ("node", "operator", following, "--print-call", "--dir", str(place.home))
    code, _, err = await place.veil(*change, "--from", following)
    assert (code, f"payee {safe} does" in err) == (1, True), err
    for who in ((), ("--from", safe)):
        code, out, err = await place.veil(*change, *who)
        assert (code, "nothing was sent" in err) == (0, True), err
    assert json.loads(out)["meta"]["description"].startswith(f"setOperator(peerID: {place.peer}, operator: {following}")
    await make(place, json.loads(out))
    assert (await place.node("node", "payee", "--peer", place.peer))["operator"] == following


async def test_a_journal_that_was_lost_does_not_get_the_key_share_back(place: Place) -> None:
    """The registry forgets which journal has it when the operator changes."""
    following, journal = await place.account(), Journal(place.home / "journal.db")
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
    assert (await place.node("node", "operator", following))["operator"] == following, "beside the node that uses it"
    journal.close()
