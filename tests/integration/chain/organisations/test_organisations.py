"""A founded cluster through the client and the projection. The contracts' rules are in contracts/test/Council.t.sol."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import closing, suppress
from dataclasses import replace
from typing import Any

import pytest

from tests.integration.chain.deployed import Deployed
from tests.integration.chain.organisations.founded import Founded, founded_on
from veil.base.identity import Identity
from veil.base.types import Generation
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.governance.deploy import ADMIN, BLOCK_GAS_MIN
from veil.cluster.chain.governance.upgrades import status
from veil.cluster.chain.organisations import requests
from veil.cluster.chain.organisations.founding import FOUNDING_GAS, Founder, found_registry, registry_address
from veil.cluster.chain.organisations.requests import JoinKind, JoinRequest
from veil.cluster.chain.records import InvitationStatus, Right
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.channel.contract import channel_creation, check_channel
from veil.errors import Conflict, Forbidden, Untrusted
from veil.model.wire.objects import KINDS, namespace_id, object_id
from veil.model.wire.policy import read_policy
from veil.secrecy.access.access import Access

pytestmark = pytest.mark.chain


@pytest.fixture
async def founded(dev_chain: DevChain) -> AsyncIterator[Founded]:
    async with founded_on(dev_chain) as found:
        yield found


async def test_a_founding_that_is_killed_after_each_transaction_ends_whole(
    deployed: Deployed, monkeypatch: pytest.MonkeyPatch
) -> None:
    deployer, send, gas = deployed.signers[1], Sender.send, []
    founder = Founder(name="alpha", identity=Identity.generate(), account=deployed.signers[2].address)

    async def killed(*arguments: Any) -> None:
        gas.append((await send(*arguments)).gas_used)
        raise InterruptedError

    monkeypatch.setattr(Sender, "send", killed)
    for _ in range(11):
        with suppress(InterruptedError):
            await found_registry([deployed.chain.rpc_url], deployer, founder, channel=channel_creation)
    done = await found_registry([deployed.chain.rpc_url], deployer, founder, channel=channel_creation)

    assert done.registry == registry_address(deployer.address)
    assert max(gas) < BLOCK_GAS_MIN
    assert sum(gas) < FOUNDING_GAS
    client = await replace(deployed, registry=done.registry, block=done.block).client()
    policy = read_policy(await client.get_policy())
    assert policy.channel_standby
    await check_channel(client, policy.channel_address)
    found = await status(client, done.block)
    daily = {role: [done.council] for role in ("NODE_ADMIN", "POLICY_ADMIN", "KEY_ADMIN", "ARBITER", "GUARDIAN")}
    assert found.roles == daily | {ADMIN: [done.timelock], "organisation/alpha": [founder.account]}
    assert (found.timelock_roles["PROPOSER_ROLE"], found.timelock_roles[ADMIN]) == ([done.council], [done.timelock])
    assert found.released == ["registry", "implementation", "timelock", "council"]


async def test_a_deployer_that_has_sent_something_else_founds_nothing(deployed: Deployed) -> None:
    used, identity = await deployed.client(1), Identity.generate()
    await used.register_node(identity.peer_id, used.operator)
    with pytest.raises(Conflict, match="did not create"):
        await found_registry(
            [deployed.chain.rpc_url], deployed.signers[1], Founder(name="a", identity=identity, account=used.operator)
        )


async def test_organisations_join_by_a_majority_and_nodes_read_the_same_records(founded: Founded) -> None:
    alpha, beta = founded["alpha"], await founded.join("beta", "alpha")
    request = await founded.invited("gamma")
    for _ in range(2):
        await beta.council.relay(JoinRequest.from_bytes(request.to_bytes()))
    first = await alpha.council.approve(request.ticket, request.digest(founded.terms("gamma")))
    assert (first.request, first.approvals, first.needed) == (request, (alpha.signer.address,), 2)
    assert await beta.council.invitations() == [first]
    assert (await beta.council.approve(request.ticket, first.digest)).status is InvitationStatus.ADMITTED
    assert await beta.council.invitations() == []

    witness = await founded.join("notary", "alpha", "gamma", kind=JoinKind.WITNESS)
    await witness.chain.sender.send(witness.chain.registry, witness.chain.encode("setValidator", b"v" * 32))
    waiting = await alpha.council.expel(beta.signer.address)
    assert (waiting.made, await beta.council.tallies()) == (None, [waiting])
    assert (await founded["gamma"].council.expel(beta.signer.address)).made

    with closing(await read_registry(alpha.chain)) as projection:
        rows = projection.organisations()
        assert list(rows) == await alpha.council.organisations()
        assert [(row.name, row.witness) for row in rows] == [("alpha", False), ("gamma", False), ("notary", True)]
        assert rows[2].validator == b"v" * 32
        assert list(projection.members()) == [row.seat for row in rows[:2]]
        assert projection.council() == founded.deployment.council


async def test_two_approvals_in_one_block_have_gas_for_the_admission(founded: Founded) -> None:
    voters = [founded["alpha"], await founded.join("beta", "alpha")]
    request, rpc = await founded.invited("gamma"), voters[0].chain.endpoints.current()
    await voters[0].council.relay(request)
    await rpc.find(object, "evm_setAutomine", False)
    try:
        both = asyncio.gather(*(one.council.approve(request.ticket, request.digest(founded.terms("gamma"))) for one in voters))
        while not both.done() and (await rpc.call(dict[str, str], "txpool_status"))["pending"] != "0x2":
            continue
        await rpc.find(object, "evm_mine")
    finally:
        await rpc.find(object, "evm_setAutomine", True)
    assert [one.status for one in await both] == [InvitationStatus.ADMITTED] * 2


async def test_no_client_relays_or_approves_a_false_proof(founded: Founded, monkeypatch: pytest.MonkeyPatch) -> None:
    council = founded["alpha"].council
    monkeypatch.setattr(requests, "prove_possession", lambda *_: bytes(64))
    request = await founded.invited("beta")
    with pytest.raises(Untrusted):
        await council.relay(request)
    with monkeypatch.context() as lying:
        lying.setattr(JoinRequest, "check", lambda *_: None)
        await council.relay(request)
    with pytest.raises(Untrusted):
        await council.approve(request.ticket, request.digest(founded.terms("beta")))


async def test_a_namespace_belongs_to_all_nodes_of_its_organisation(founded: Founded) -> None:
    alpha, beta = founded["alpha"], await founded.join("beta", "alpha")
    await alpha.chain.apply_object(KINDS["Namespace"], object_id("shop", ""), Generation(0), b"")
    second, shop = await founded.join("second", "alpha", kind=JoinKind.NODE), namespace_id("shop")

    assert [await alpha.chain.rights_of(shop, one.signer.address) for one in (second, beta)] == [Right.ALL, Right.NONE]
    with closing(await read_registry(alpha.chain)) as projection:
        owners = Access(projection).confirmed_owners(shop)
    assert [one.signer.address in owners for one in (alpha, second, beta)] == [True, True, False]
    await founded.invited("stranger")
    with pytest.raises(Forbidden):
        await founded["stranger"].chain.apply_object(KINDS["Namespace"], object_id("other", ""), Generation(0), b"")
