"""Running a registry with `veil`, on a real anvil: deploy, register, approve, stake, images, upgrade, leave."""

import json
import re
from collections.abc import Iterator
from typing import Any

import click
import pytest

from tests.doubles.disk_key import DISK_KEY
from tests.integration.cli.registry_place import DELAY_S, Place, make
from veil.base.identity import Identity, peer_id_text
from veil.base.settings.loading import write_settings
from veil.base.types import Digest, Generation, ObjectId, Shard
from veil.cli.main import veil
from veil.cluster.chain.governance.time_to_leave import RESOLVE_PERIOD_S, UNBOND_PERIOD_S
from veil.cluster.chain.governance.unsigned import checksum
from veil.cluster.chain.records import role_address, role_id
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import Forbidden
from veil.model.released.node_info import NodeInfoV3
from veil.model.store.journal import Binding, Journal
from veil.model.wire.codec import encode
from veil.model.wire.merkle import root_of
from veil.model.wire.nodes import NodeInfo, labels_digest
from veil.model.wire.objects import object_id
from veil.model.wire.offers import HOSTNAME_LABEL
from veil.model.wire.placement.rounds import LeafBatch
from veil.model.wire.signed import sign

pytestmark = pytest.mark.chain
DAY_S = 24 * 3600
REPLICA = Binding(
    object_id=ObjectId(bytes(32)),
    generation=Generation(1),
    replica=0,
    state="bound",
    bound=b"a leaf",
    expires_s=0,
    workload="web",
    namespace="team",
)


async def test_a_node_joins_and_leaves(place: Place) -> None:
    await place.refused(1, "veil node register", "node", "approve", place.peer, "--keystore", str(place.admin))
    told = await place.node("node", "register")
    assert (told["peer"], told["status"], told["stakeEther"]) == (place.peer, "Pending", "0")
    assert await place.node("node", "register") == told, "again is the same"
    await place.refused(1, "NODE_ADMIN", "node", "approve", place.peer)
    assert (await place.as_admin("node", "approve", place.peer))["status"] == "Active"
    assert (await place.node("node", "stake", "1.5"))["stakeEther"] == "1.5"
    journal = Journal(place.home / "journal.db", DISK_KEY)
    journal.bindings.put(REPLICA)
    await place.refused(1, "1 replicas may still run on its machine", "node", "leave")
    journal.bindings.remove(*REPLICA.key)
    journal.close()
    left = await place.node("node", "leave")
    assert left["status"] == "Leaving"
    assert left["stakeFreeAt"] > "2026"
    await place.refused(1, "bonded until", "node", "leave")
    await place.wait(8 * DAY_S)
    gone = await place.node("node", "leave")
    assert (gone["status"], gone["paidOutEther"]) == ("Gone", "1.5")
    await place.refused(1, "nothing to leave", "node", "leave")


async def test_an_administrator_vouches_for_labels(place: Place) -> None:
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    await place.refused(1, "not published its labels", "node", "vouch", place.peer)
    identity = Identity.load(place.home / "peer.key")
    async with place.chain_of_operator() as chain:
        labels = {HOSTNAME_LABEL: "node-1", "zone": "eu"}
        info = NodeInfo(peer=identity.peer_id, sequence=1, name="node-1", addresses=("/ip4/192.0.2.1/tcp/4001",), labels=labels)
        await chain.publish_node_info(identity.peer_id, encode(sign(identity, chain.cluster, NodeInfoV3.of(info))))
        vouched = await place.as_admin("node", "vouch", place.peer)
        assert (vouched["labels"], vouched["vouched"]) == (["zone=eu"], True)
        assert await chain.node_labels(identity.peer_id) == labels_digest({"zone": "eu"})
        assert not (await place.as_admin("node", "vouch", place.peer, "--no-more"))["vouched"]
        assert not any(await chain.node_labels(identity.peer_id))


async def test_a_node_that_registers_hears_that_its_name_is_taken(place: Place) -> None:
    register = ("node", "register", "--dir", str(place.home))
    await place.node("node", "register")
    identity = Identity.load(place.home / "peer.key")
    async with place.chain_of_operator() as chain:
        info = NodeInfo(peer=identity.peer_id, sequence=1, name="node-1", addresses=())
        await chain.publish_node_info(identity.peer_id, encode(sign(identity, chain.cluster, NodeInfoV3.of(info))))
    assert "warning" not in (await place.veil(*register)).err
    (place.home / "peer.key").unlink()
    Identity.generate().save(place.home / "peer.key")
    assert "another node is called node-1" in (await place.veil(*register)).err


async def test_a_call_that_is_meant_for_a_multisig_is_not_sent(place: Place) -> None:
    await place.refused(1, "--from needs --print-call", "node", "register", "--from", "0x" + "11" * 20)
    await place.refused(1, "nothing to leave", "node", "leave")


async def test_an_upgrade_waits_for_the_timelock(place: Place) -> None:
    before = await place.node("cluster", "status")
    assert before["roles"]["DEFAULT_ADMIN_ROLE"] == [before["timelock"]], "the timelock alone"
    assert before["delaySeconds"] == DELAY_S
    await place.node("node", "register")
    await place.refused(1, "PROPOSER_ROLE", "cluster", "upgrade")
    scheduled = await place.as_admin("cluster", "upgrade")
    assert scheduled["state"] == "Scheduled"
    execute = ("cluster", "upgrade", "--execute", scheduled["implementation"])
    await place.refused(1, "may be executed in", *execute, "--keystore", str(place.admin))
    await place.refused(1, "is scheduled", *execute[:3], "0x" + "11" * 20, "--keystore", str(place.admin))
    await place.wait(DELAY_S + 1)
    await place.refused(1, "EXECUTOR_ROLE", *execute)
    assert (await place.as_admin(*execute))["state"] == "Upgraded"
    await place.refused(1, "was executed", *execute, "--keystore", str(place.admin))
    after = await place.node("cluster", "status")
    assert after["implementation"] == scheduled["implementation"] != before["implementation"]
    assert (after["resourceVersion"], after["roles"]) == (before["resourceVersion"] + 2, before["roles"])
    assert (await place.as_admin("node", "approve", place.peer))["status"] == "Active", "its storage stayed"


async def test_who_pays_for_a_deployment_keeps_nothing_if_others_are_named(place: Place) -> None:
    admin, arbiter, guardian, first, second = [await place.account() for _ in range(5)]
    arguments = ["cluster", "deploy", "--rpc", place.chain.rpc_url, "--keystore", str(place.admin), "--admin", admin]
    arguments += ["--arbiter", arbiter, "--guardian", guardian]
    done = await place.told(*arguments, "--proposer", first, "--proposer", second)
    settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": place.chain.rpc_url, "VEIL_CONTRACT_ADDRESS": done["registry"]}
    write_settings(place.home, settings)
    found = await place.node("cluster", "status")
    assert found["roles"] == {
        "ARBITER": [arbiter],
        "DEFAULT_ADMIN_ROLE": [done["timelock"]],
        "GUARDIAN": [guardian],
        "KEY_ADMIN": [admin],
        "NODE_ADMIN": [admin],
        "POLICY_ADMIN": [admin],
    }
    assert (await place.veil("cluster", "status", "--dir", str(place.home))).out.count(admin) == 3


async def test_a_registry_with_a_state_channel(place: Place) -> None:
    """It takes stakes, and nothing else can be done with its role; the policy names it from the beginning."""
    deploy = ("cluster", "deploy", "--channel", "--rpc", place.chain.rpc_url, "--keystore", str(place.admin), "-o", "json")
    code, out, err = await place.veil(*deploy)
    assert (code, "no node has a stake" in err) == (0, True)
    done = json.loads(out)
    settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": place.chain.rpc_url}
    write_settings(place.home, settings | {"VEIL_CONTRACT_ADDRESS": done["registry"]})
    found = await place.node("cluster", "status")
    assert found["channel"] == done["channel"]
    assert found["channel"] in found["roles"]["ARBITER"]
    assert found["codeOfThisRelease"] == ["registry", "implementation", "timelock", "channel"]
    assert (await place.node("policy", "get"))["channel"] == done["channel"]


async def test_who_disagrees_with_an_upgrade_can_leave_before_it(place: Place) -> None:
    """In a registry as it is deployed when nothing else is said; whoever says something else is told what follows."""
    deploy = ("cluster", "deploy", "--rpc", place.chain.rpc_url, "--keystore", str(place.admin))
    code, out, err = await place.veil(*deploy, "-o", "json")
    assert (code, "cannot leave" in err) == (0, False)
    settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": place.chain.rpc_url}
    write_settings(place.home, settings | {"VEIL_CONTRACT_ADDRESS": json.loads(out)["registry"]})
    found = await place.node("cluster", "status")
    periods = found["delaySeconds"], found["unbondPeriodSeconds"], found["resolvePeriodSeconds"]
    assert periods == (14 * DAY_S, UNBOND_PERIOD_S, RESOLVE_PERIOD_S)
    terms, admin = ("policy", "stake-terms"), ("--keystore", str(place.admin))
    await place.refused(1, "cannot leave before it", *terms, "--unbond-period-s", str(8 * DAY_S), *admin)
    await place.refused(1, f"set-delay {15 * DAY_S}", *terms, "--resolve-period-s", str(4 * DAY_S), *admin)
    assert (await place.as_admin(*terms, "--unbond-period-s", str(8 * DAY_S - 1)))["resolvePeriodSeconds"] == RESOLVE_PERIOD_S
    code, _, err = await place.veil(*terms, "--resolve-period-s", str(4 * DAY_S), "--force", "--dir", str(place.home), *admin)
    assert (code, "cannot leave before it" in err) == (0, True)
    assert "cannot leave before it" in (await place.veil("cluster", "status", "--dir", str(place.home))).err
    assert "cannot leave before it" in (await place.veil(*deploy, "--delay-s", str(10 * DAY_S))).err


async def test_an_account_of_which_the_chain_knows_nothing_gets_nothing(place: Place) -> None:
    """It may be mistyped, or a multisig of another chain."""
    nobody, admin = LocalSigner.generate().address, ("--keystore", str(place.admin))
    said = f"no code, no transaction and no ether at {nobody}"
    deploy = ("registry", "deploy", "--rpc", place.chain.rpc_url, *admin)
    for option in ("--admin", "--arbiter", "--guardian", "--proposer", "--governor"):
        code, _, err = await place.veil(*deploy, option, nobody)
        assert (code, said in err, "--allow-unused" in err) == (1, True, True), option
    await place.told(*deploy, "--admin", nobody, "--allow-unused")
    await place.node("node", "register")
    await place.refused(1, said, "registry", "propose", "--reason", "why", "--admit", nobody)
    for command in (
        ("registry", "role", "grant", "NODE_ADMIN", nobody, *admin),
        ("registry", "pay-pool", nobody, "1", *admin),
        ("node", "set-payee", nobody),
    ):
        await place.refused(1, said, *command)
        await place.node(*command, "--allow-unused")
    await place.refused(1, said, "node", "withdraw", "--to", nobody)
    await place.refused(1, said, "node", "reassign", place.peer, nobody, *admin)
    contract = (await place.node("registry", "status"))["timelock"]
    assert (await place.as_admin("registry", "role", "grant", "NODE_ADMIN", contract))["state"] == "Scheduled"
    assert (await place.as_admin("registry", "role", "revoke", "NODE_ADMIN", nobody))["state"] == "Scheduled"


async def test_stakes_disputes_and_votes_are_unseen_until_they_are_used(place: Place) -> None:
    await place.as_admin(*(longer := ("registry", "set-delay", str(14 * DAY_S))))
    await place.wait(DELAY_S + 1)
    await place.as_admin(*longer, "--execute")

    async def shown(*command: str) -> str:
        _, out, err = await place.veil(*command, "--dir", str(place.home))
        assert out
        return (out + err).replace(str(place.root), "").replace(place.peer, "")

    approve = ("node", "approve", place.peer, "--keystore", str(place.admin))
    for command in (("node", "register"), approve, ("registry", "status"), ("doctor",)):
        assert not re.findall(r"(?i)stake|payee|unbond|resolvePeriod|dispute|vote|governor", await shown(*command)), command
    assert "stakeEther" in await shown("node", "stake", "1")
    assert "unbondPeriodSeconds" in await shown("registry", "status")


async def test_one_account_that_can_take_every_stake_is_said_on_purpose(place: Place) -> None:
    """Whoever names no arbiter is warned, as before there was one to name; whoever names the proposer is refused."""
    deploy = ("cluster", "deploy", "--rpc", place.chain.rpc_url, "--keystore", str(place.admin))
    mine, other = await place.account(), await place.account()
    for arguments, warned in (
        ((), True),
        (("--alone",), False),
        (("--admin", mine), True),
        (("--admin", mine, "--proposer", other), False),
        (("--admin", mine, "--arbiter", other), False),
        (("--arbiter", mine, "--proposer", mine, "--alone"), False),
    ):
        code, _, err = await place.veil(*deploy, *arguments)
        assert (code, "can take every stake" in err) == (0, warned), arguments
    code, _, err = await place.veil(*deploy, "--arbiter", mine, "--proposer", other, "--proposer", mine)
    assert (code, "can take every stake" in err, "--alone" in err) == (1, True, True)


async def test_a_proof_that_is_none_is_not_approved(place: Place) -> None:
    """The chain takes any 64 bytes for a proof: whoever approves has to look."""
    squatted = Identity.generate().peer_id
    async with place.chain_of_operator() as chain:
        await chain.register_node_with_proof(squatted, chain.operator, bytes(range(64)))
    text = peer_id_text(squatted)
    await place.refused(3, "no valid proof", "node", "approve", text, "--keystore", str(place.admin))


async def test_a_channel_is_put_on_the_chain_and_named(place: Place) -> None:
    before = await place.node("policy", "get")
    registry = (await place.node("cluster", "status"))["registry"]
    await place.refused(1, "not the contract of a state channel", "policy", "set", "--channel", registry)
    address = (await place.node("cluster", "channel"))["channel"]
    named = await place.as_admin("policy", "set", "--channel", address)
    assert named == await place.node("policy", "get") == {**before, "channel": address}
    assert (await place.node("cluster", "status"))["channel"] == address
    assert await place.as_admin("policy", "set", "--profile", "precise") == {**named, "profile": "precise"}
    assert await place.as_admin("policy", "set", "--channel", "none", "--profile", "default") == before


async def test_policy_is_set_and_read(place: Place) -> None:
    before = await place.node("policy", "get")
    await place.refused(1, "POLICY_ADMIN", "policy", "set", "--profile", "precise")
    changed = await place.as_admin("policy", "set", "--profile", "precise")
    assert changed == {**before, "profile": "precise"}
    assert await place.node("policy", "get") == changed
    final = await place.as_admin("policy", "set", "--finality", "safe")
    assert final == await place.node("policy", "get") == {**changed, "finality": "safe"}
    assert await place.as_admin("policy", "set", "--profile", "default") == {**final, "profile": "default"}


async def test_terms_of_stakes_are_set_and_read(place: Place) -> None:
    before = await place.node("policy", "stake-terms")
    assert (before["minStakeEther"], before["disputeBondEther"]) == ("0", "0.01")
    await place.refused(1, "POLICY_ADMIN", "policy", "stake-terms", "--min-stake", "2")
    await place.refused(1, "0 or more", "policy", "stake-terms", "--min-stake", "-1")
    changed = await place.as_admin("policy", "stake-terms", "--min-stake", "2", "--dispute-bond", "0")
    assert changed == {**before, "minStakeEther": "2", "disputeBondEther": "0"}
    await place.node("node", "register")
    await place.refused(1, "2000000000000000000 are needed", "node", "approve", place.peer, "--keystore", str(place.admin))


async def test_limits_of_decisions_are_set_and_read(place: Place) -> None:
    await place.refused(1, "POLICY_ADMIN", "policy", "limit", "team", "--decisions", "7")
    await place.refused(1, "whose limit", "policy", "limit", "--decisions", "7")
    assert await place.as_admin("policy", "limit", "--default", "--decisions", "40") == {
        "namespace": "*",
        "decisionsPerEpoch": 40,
    }
    assert (await place.node("policy", "limit", "team"))["decisionsPerEpoch"] == 40
    assert (await place.as_admin("policy", "limit", "team", "--decisions", "7"))["decisionsPerEpoch"] == 7


async def test_images_are_allowed_by_digest(place: Place) -> None:
    first, second = "registry.example/app@sha256:" + "11" * 32, "sha256:" + "22" * 32
    await place.refused(1, "POLICY_ADMIN", "policy", "allow-image", first)
    one = await place.as_admin("policy", "allow-image", first)
    assert one["images"] == ["sha256:" + "11" * 32]
    two = await place.as_admin("policy", "allow-image", second)
    assert two["images"] == ["sha256:" + "11" * 32, second]
    assert await place.as_admin("policy", "allow-image", "--remove", second) == one
    await place.refused(1, "--any", "policy", "allow-image", "--remove", first, "--keystore", str(place.admin))
    assert (await place.as_admin("policy", "allow-image", "--any"))["images"] == []
    await place.refused(1, "names no manifest", "policy", "allow-image", "app:latest")
    await place.refused(1, "which images", "policy", "allow-image")


async def test_a_name_is_pinned_to_a_manifest(place: Place) -> None:
    pinned = "app:1@sha256:" + "33" * 32
    await place.refused(1, "POLICY_ADMIN", "policy", "pin-image", pinned)
    await place.refused(1, "which manifest", "policy", "pin-image", "app:1", "--keystore", str(place.admin))
    name = "docker.io/library/app:1"
    assert await place.as_admin("policy", "pin-image", pinned) == {"image": name, "manifest": "sha256:" + "33" * 32}
    assert await place.as_admin("policy", "pin-image", "app:1", "--remove") == {"image": name, "manifest": ""}


async def test_roles_are_the_timelock_s_to_give(place: Place) -> None:
    who = await place.account()
    grant = ("role", "grant", "NODE_ADMIN", who)
    before = await place.node("role", "list")
    assert before["DEFAULT_ADMIN_ROLE"]["holders"] != [who]
    assert before["NODE_ADMIN"]["admin"] == "DEFAULT_ADMIN_ROLE"
    await place.refused(1, "PROPOSER_ROLE", *grant)
    await place.refused(1, "is scheduled", *grant, "--execute", "--keystore", str(place.admin))
    scheduled = await place.as_admin(*grant)
    assert (scheduled["state"], scheduled["held"]) == ("Scheduled", False)
    await place.refused(1, "may be executed in", *grant, "--execute", "--keystore", str(place.admin))
    await place.wait(DELAY_S + 1)
    done = await place.as_admin(*grant, "--execute")
    assert (done["state"], done["held"]) == ("Done", True)
    assert who in (await place.node("role", "list"))["NODE_ADMIN"]["holders"]
    await place.refused(1, "not an account", "role", "grant", "NODE_ADMIN", "0x12")


async def test_a_team_s_lead_gives_its_role(place: Place) -> None:
    lead = (await place.as_admin("role", "set-admin", "TEAM", "NODE_ADMIN"))["state"]
    assert lead == "Scheduled"
    await place.wait(DELAY_S + 1)
    assert (await place.as_admin("role", "set-admin", "TEAM", "NODE_ADMIN", "--execute"))["admin"] == "NODE_ADMIN"
    who = await place.account()
    granted = await place.as_admin("role", "grant", "TEAM", who)
    assert (granted["state"], granted["held"]) == ("Done", True), "an administrator holds NODE_ADMIN itself"
    await place.refused(1, "does not hold NODE_ADMIN", "role", "revoke", "TEAM", who)
    assert not (await place.as_admin("role", "revoke", "TEAM", who))["held"]


async def test_rights_in_a_namespace(place: Place) -> None:
    who = await place.account()
    await place.refused(1, "no namespace", "rights", "list", "team")
    await place.refused(1, "namespace", "rights", "grant", "team", who, "edit")
    async with place.chain_of_operator() as chain:
        await chain.apply_object(1, object_id("team", ""), Generation(0), b"team")
        owner = chain.operator
    assert (await place.node("rights", "grant", "team", who, "edit", "request"))["rights"] == ["edit", "request"]
    assert (await place.node("rights", "grant", "team", who, "view"))["rights"] == ["edit", "request", "view"]
    assert (await place.node("rights", "revoke", "team", who, "edit"))["rights"] == ["request", "view"]
    listed = {"namespace": "team", "owner": owner, "rights": {who: ["request", "view"]}}
    assert await place.node("rights", "list", "team") == listed
    await place.refused(1, "owns team", "rights", "grant", "team", owner, "view")
    await place.refused(
        1, "no such right in namespace team", "rights", "grant", "team", who, "view", "--keystore", str(place.admin)
    )
    await place.refused(1, "fly", "rights", "grant", "team", who, "fly")


async def test_a_namespace_is_given_away(place: Place) -> None:
    who = await place.account()
    await place.refused(1, "namespace team does not exist", "rights", "transfer", "team", who)
    async with place.chain_of_operator() as chain:
        await chain.apply_object(1, object_id("team", ""), Generation(0), b"team")
    await place.node("rights", "grant", "team", who, "view")
    await place.refused(1, "one new owner", "rights", "transfer", "team")
    await place.refused(1, "no such right in namespace team", "rights", "transfer", "team", who, "--keystore", str(place.admin))
    to_role = ("rights", "transfer", "team", "--role", "NODE_ADMIN")
    assert (await place.node(*to_role))["state"] == "Offered"
    given = await place.as_admin(*to_role)
    assert (given["role"], given["owner"]) == ("NODE_ADMIN", role_address(role_id("NODE_ADMIN")))
    assert (await place.node("rights", "list", "team"))["rights"] == {}
    await place.refused(1, "no such right in namespace team", "rights", "transfer", "team", who)
    assert (await place.as_admin("rights", "transfer", "team", who))["offeredTo"] == who, "the administrator holds NODE_ADMIN"


async def test_a_namespace_is_only_offered_until_its_new_owner_accepts(place: Place) -> None:
    safe, admin, transfer = await place.account(), place.admin_signer().address, ("namespace", "rights", "transfer", "team")
    async with place.chain_of_operator() as chain:
        await chain.apply_object(1, object_id("team", ""), Generation(0), b"team")
    first = chain.operator
    await place.refused(1, "--accept-with needs", *transfer, admin, "--accept-with", str(place.admin), "--print-call")
    assert await place.node(*transfer, admin) == {"namespace": "team", "owner": first, "state": "Offered", "offeredTo": admin}
    assert (await place.node("namespace", "rights", "list", "team"))["offeredTo"] == admin
    assert await place.node(*transfer, first) == {"namespace": "team", "owner": first, "state": "Withdrawn"}
    await place.refused(1, "no such right", *transfer, admin, "--keystore", str(place.admin))
    both = await place.node(*transfer, admin, "--accept-with", str(place.admin))
    assert both == {"namespace": "team", "owner": admin, "state": "Done"}

    _, _, err = await place.veil(*transfer, safe, "--dir", str(place.home), "--keystore", str(place.admin))
    accepting = err.split("`")[1].split()[1:]
    _, out, err = await place.veil(*accepting, "--dir", str(place.home), "--print-call", "--from", safe)
    assert "only an offer" not in err
    await make(place, json.loads(out))
    assert (await place.node("namespace", "rights", "list", "team"))["owner"] == safe


async def test_the_timelock_recovers_a_namespace_and_accepts_one(place: Place) -> None:
    admin, timelock = place.admin_signer().address, (await place.node("registry", "status"))["timelock"]
    async with place.chain_of_operator() as chain:
        await chain.apply_object(1, object_id("team", ""), Generation(0), b"team")
    for owner, more in ((timelock, ()), (admin, ("--accept-with", str(place.admin)))):
        transfer = ("namespace", "rights", "transfer", "team", owner, "--timelock")
        scheduled = await place.as_admin(*transfer)
        assert (scheduled["state"], scheduled["owner"] == owner) == ("Scheduled", False)
        await place.wait(DELAY_S + 1)
        assert await place.as_admin(*transfer, "--execute", *more) == {"namespace": "team", "owner": owner, "state": "Done"}


async def test_no_command_pays_more_than_the_ceiling(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("VEIL_CHAIN_FEE_MAX", "1gwei")
    deploy = ("registry", "deploy", "--rpc", place.chain.rpc_url, "--keystore", str(place.admin))
    for command in (deploy, ("node", "register", "--dir", str(place.home))):
        code, _, err = await place.veil(*command)
        assert (code != 0, "VEIL_CHAIN_FEE_MAX" in err) == (True, True), err


async def test_who_creates_namespaces_is_restricted(place: Place) -> None:
    assert await place.node("policy", "restrict") == {"namespacesRestricted": False}
    await place.refused(1, "POLICY_ADMIN", "policy", "restrict", "--on")
    assert await place.as_admin("policy", "restrict", "--on") == {"namespacesRestricted": True}
    async with place.chain_of_operator() as chain:
        with pytest.raises(Forbidden, match="REQUESTER"):
            await chain.apply_object(1, object_id("team", ""), Generation(0), b"team")
        assert await place.as_admin("policy", "restrict", "--off") == {"namespacesRestricted": False}
        await chain.apply_object(1, object_id("team", ""), Generation(0), b"team")


async def test_a_dispute_is_opened_decided_and_paid_out(place: Place) -> None:
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    await place.node("node", "stake", "1")
    leaves = [Digest(bytes([number]) * 32) for number in range(3)]
    batch = BlobStore(place.home / "blobs").put(encode(LeafBatch(shard=7, sequence=1, leaves=tuple(leaves))))
    async with place.chain_of_operator() as chain:
        await chain.append_placements(Shard(7), 1, root_of(leaves), 3, batch)
        await chain.anchor_deployment(Digest(b"n" * 32))
    reason = place.root / "reason.json"
    reason.write_text("{}")
    about = ("--accused", place.peer, "--evidence", str(reason))
    await place.refused(1, "no leaf 7-1-3", "dispute", "open", "7-1-3", *about)
    await place.refused(1, "neither a leaf nor an append", "dispute", "open", "7", *about)
    await place.refused(1, "what is disputed", "dispute", "open", *about)
    opened = await place.as_admin("dispute", "open", "7-1-2", *about)
    assert (opened["status"], opened["accused"], opened["bondEther"]) == ("Open", place.peer, "0.01")
    noted = await place.as_admin("dispute", "open", "--note", "6e" * 32, *about, "--bond", "0.02")
    await place.refused(1, "no append 7-2", "dispute", "open", "7-2", *about)
    stranger = ("--accused", peer_id_text(Identity.generate().peer_id), *about[2:])
    await place.refused(1, "does not operate the accused", "dispute", "open", "7-1", *stranger)
    whole = await place.as_admin("dispute", "open", "7-1", *about)
    which = opened["dispute"]
    assert [one["dispute"] for one in await place.node("dispute", "list")] == [which, noted["dispute"], whole["dispute"]]
    rule = ("dispute", "resolve", whole["dispute"], "--uphold", "--reason", str(reason))
    assert (await place.as_admin(*rule))["stakeEther"] == "1"
    proof = place.root / "proof"
    proof.write_text("what the first file lacks")
    added = await place.node("dispute", "add-evidence", which, str(proof))
    assert await place.node("dispute", "show", which) == added == {**opened, "evidence": added["evidence"]}
    kept = [BlobStore(place.home / "blobs").read(Digest(bytes.fromhex(one["digest"]))) for one in added["evidence"]]
    assert (kept, [one["by"] for one in added["evidence"]]) == ([b"{}", proof.read_bytes()], [opened["by"], chain.operator])
    resolve = ("dispute", "resolve", which, "--uphold", "--slash", "0.25", "--reason", str(reason))
    await place.refused(1, "ARBITER", *resolve)
    await place.refused(1, "who is right", *resolve[:3], "--reject", "--slash", "1", "--reason", str(reason))
    decided = await place.as_admin(*resolve)
    assert (decided["status"], decided["stakeEther"]) == ("Upheld", "0.75")
    await place.refused(1, "status Upheld", *resolve, "--keystore", str(place.admin))
    await place.refused(1, "status Upheld", "dispute", "add-evidence", which, str(proof))
    await place.refused(1, "may be decided until", "dispute", "lapse", noted["dispute"])
    await place.wait(4 * DAY_S)
    assert (await place.node("dispute", "lapse", noted["dispute"]))["status"] == "Lapsed"
    assert await place.node("dispute", "list") == []
    assert [one["status"] for one in await place.node("dispute", "list", "--all")] == ["Upheld", "Lapsed", "Upheld"]
    assert (await place.as_admin("node", "withdraw"))["paidOutEther"] == "0.04"
    await place.refused(1, "credited with nothing", "node", "withdraw", "--keystore", str(place.admin))
    await place.refused(1, "ARBITER", "node", "slash", place.peer, "0.5", "--reason", str(reason))
    slashed = await place.as_admin("node", "slash", place.peer, "0.5", "--reason", str(reason))
    assert (slashed["stakeEther"], slashed["poolEther"]) == ("0.25", "0.75")
    pay = ("cluster", "pay-pool", place_account := await place.account(), "0.5")
    await place.refused(1, "PROPOSER_ROLE", *pay)
    assert (await place.as_admin(*pay))["state"] == "Scheduled"
    await place.wait(DELAY_S + 1)
    paid = await place.as_admin(*pay, "--execute")
    assert (paid["state"], paid["account"], paid["creditEther"], paid["poolEther"]) == ("Paid", place_account, "0.5", "0.25")
    await place.refused(1, "no dispute", "dispute", "show", "11" * 32)
    await place.refused(1, "is not a digest", "dispute", "show", "11")


async def test_what_is_given_wrongly_is_said(place: Place) -> None:
    for amount, said in (("0", "more than 0"), ("much", "not an amount"), ("NaN", "more than 0"), ("1e-19", "at most 18")):
        await place.refused(1, said, "node", "stake", amount)
    await place.refused(1, "not a peer ID", "node", "approve", "12D3KooW")
    code, _, err = await place.veil("cluster", "deploy", "--rpc", place.chain.rpc_url)
    assert (code, "--keystore" in err) == (1, True)
    code, _, err = await place.veil("cluster", "deploy", "--rpc", "http://127.0.0.1:9", "--keystore", str(place.admin))
    assert (code, "does not answer" in err) == (2, True)
    code, _, err = await place.veil("cluster", "deploy", "--rpc", "http://127.0.0.1:9", "--keystore", "/nowhere")
    assert (code, "no key can be read" in err) == (1, True)


async def test_a_multisig_administers(place: Place) -> None:
    """Every step of a registry whose roles are a contract's, from a directory in which there is no key."""
    safe = await place.account()
    deployed = await place.told(
        "cluster", "deploy", "--rpc", place.chain.rpc_url, "--keystore", str(place.admin), "--admin", safe, "--delay-s", "3600"
    )
    settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": place.chain.rpc_url, "VEIL_CONTRACT_ADDRESS": deployed["registry"]}
    write_settings(place.home, settings | {"VEIL_CONTRACT_BLOCK": str(deployed["block"])})
    await place.node("node", "register")
    await place.node("node", "stake", "1")
    (place.home / "operator.key").rename(place.root / "operator.key")
    reason = place.root / "reason"
    reason.write_text("why")

    async def printed(*arguments: str, known: bool = True) -> dict[str, Any]:
        who = ("--from", safe) if known else ()
        code, out, err = await place.veil(*arguments, "--dir", str(place.home), "--print-call", *who)
        assert code == 0, err
        assert "nothing was sent" in err
        batch: dict[str, Any] = json.loads(out)
        assert batch["meta"]["checksum"] == checksum(batch)
        return batch

    approval = await printed("node", "approve", place.peer)
    assert approval["meta"]["description"].startswith(f"approveNodeOf(peerID: {place.peer}, operator: 0x")
    assert (await printed("node", "approve", place.peer, known=False))["transactions"] == approval["transactions"]
    await make(place, approval)
    await place.refused(1, "status Active", "node", "approve", place.peer, "--print-call", "--from", safe)

    await make(place, await printed("node", "slash", place.peer, "0.5", "--reason", str(reason)))
    await make(place, await printed("policy", "set", "--profile", "precise"))
    assert (await place.node("policy", "get"))["profile"] == "precise", "reading needs no key"
    await make(place, await printed("policy", "stake-terms", "--min-stake", "0.25"))
    assert (await place.node("policy", "stake-terms"))["minStakeEther"] == "0.25"
    await make(place, await printed("policy", "restrict", "--on"))
    await make(place, await printed("policy", "limit", "team", "--decisions", "7"))
    await make(place, await printed("policy", "allow-image", "app@sha256:" + "11" * 32))
    await make(place, await printed("policy", "pin-image", "app:1@sha256:" + "33" * 32))
    assert (await place.node("policy", "limit", "team"))["decisionsPerEpoch"] == 7

    grant = ("role", "grant", "NODE_ADMIN", await place.account())
    scheduled = await printed(*grant, known=False)
    assert "schedule(" in scheduled["meta"]["description"]
    assert "grantRole(role: NODE_ADMIN" in scheduled["meta"]["description"]
    await make(place, scheduled | {"meta": {"createdFromSafeAddress": safe}})
    await place.wait(DELAY_S + 1)
    await make(place, await printed(*grant, "--execute"))
    assert grant[-1] in (await place.node("role", "list"))["NODE_ADMIN"]["holders"]

    await place.refused(1, "a multisig cannot put code on the chain", "cluster", "upgrade", "--print-call")
    await place.refused(1, "--print-call", "cluster", "upgrade", "--only-code")
    anybody = ("--keystore", str(place.root / "operator.key"))
    code = (await place.node("cluster", "upgrade", "--only-code", *anybody))["implementation"]
    await place.refused(3, "is no registry's", "cluster", "upgrade", "--code", deployed["timelock"], "--print-call")
    await make(place, await printed("cluster", "upgrade", "--code", code))
    await place.wait(DELAY_S + 1)
    await make(place, await printed("cluster", "upgrade", "--execute", code))
    assert (await place.node("cluster", "status"))["implementation"] == code
    await place.refused(1, "--from", "node", "withdraw", "--print-call")
    await place.refused(1, "no key can be read", "node", "withdraw")
    await place.refused(1, "no key can be read", "node", "cordon", "node-1", "--keystore", "operator.key")


def test_every_command_that_signs_can_print_its_call() -> None:
    """Deploying cannot: a multisig puts no code on the chain. `veil node init` notes a keystore, and signs nothing."""

    def commands(group: click.Group, name: str) -> Iterator[tuple[str, click.Command]]:
        context = click.Context(group)
        for word in group.list_commands(context):
            command = group.get_command(context, word)
            assert command is not None
            if isinstance(command, click.Group):
                yield from commands(command, f"{name} {word}")
            else:
                yield f"{name} {word}", command

    sign = {name: {option for one in command.params for option in one.opts} for name, command in commands(veil, "veil")}
    without = {name for name, options in sign.items() if "--keystore" in options and "--print-call" not in options}
    beside_the_registry = {"veil chain run", "veil chain recover"}  # a service, and the signature of a file
    assert without == {"veil registry deploy", "veil node init", *beside_the_registry}
