"""The channel's contract as nodes use it: anchors are found again, and two receipts of one operator take its stake."""

from typing import Any

import pytest

from tests.integration.chain.clients import PROFILES, answering
from tests.integration.chain.conformance.setting import join
from veil.base.types import Address, Digest
from veil.cluster.channel.contract import Anchor, ChannelContract, channel_creation, check_channel
from veil.cluster.channel.forks import UpdateReceipt
from veil.cluster.channel.signatures import ChannelSignatures
from veil.cluster.released.contracts import EARLIER_CHANNELS
from veil.errors import ConfigInvalid, Conflict, InvalidInput, Refused, Untrusted
from veil.model.wire.channel import Update

pytestmark = pytest.mark.chain


@pytest.fixture
async def address(deployed: Any) -> Address:
    """Of a channel beside the registry, with the role that it needs."""
    admin = await deployed.client()
    receipt = await admin.sender.send(None, channel_creation(deployed.registry))
    await admin.grant_role("ARBITER", receipt.contract)
    return Address(receipt.contract)


def update(state: bytes) -> Update:
    return Update(namespace=bytes(16), number=7, before=b"", block=1, rows=(), dropped=(), state=state * 32)


async def test_anchors_are_in_order_and_are_found_again(deployed: Any, address: Address) -> None:
    await join(deployed, 1)
    await join(deployed, 2)
    one, two = [ChannelContract(await deployed.client(index), address) for index in (1, 2)]
    assert (await one.last(), await one.between(1, 1)) == (0, [])
    first = Anchor(1, Digest(b"r" * 32), 3, Digest(b"d" * 32))
    await one.anchor(first)
    assert (await two.last(), await two.between(1, 1)) == (1, [first])
    with pytest.raises(Conflict):
        await two.anchor(first)
    second = Anchor(2, Digest(b"s" * 32), 4, Digest(b"e" * 32))
    await two.anchor(second)
    assert [await one.between(*numbers) for numbers in ((1, 2), (1, 1), (2, 2))] == [[second, first], [first], [second]]


@pytest.mark.parametrize("name", ["infura", "alchemy"])
async def test_members_find_an_anchor_whatever_range_their_provider_grants(deployed: Any, address: Address, name: str) -> None:
    await join(deployed, 1)
    anchor = Anchor(1, Digest(b"r" * 32), 3, Digest(b"d" * 32))
    await ChannelContract(await deployed.client(1), address).anchor(anchor)
    await deployed.mine(25)
    async with answering(next(one for one in PROFILES if one.name == name), deployed.chain.rpc_url) as endpoint:
        reader = await deployed.client(2, rpc_url=endpoint.url)
        assert await ChannelContract(reader, address).between(1, 1) == [anchor]


async def test_a_channel_is_known_by_its_code(deployed: Any, address: Address) -> None:
    """It takes stakes: another contract that says to be one is refused."""
    client = await deployed.client()
    await check_channel(client, address)
    creation = bytearray(channel_creation(deployed.registry))
    receipt = await client.sender.send(None, bytes([*creation[:-1], creation[-1] + 1]))  # another spacing
    with pytest.raises(Untrusted, match="differs from this release"):
        await check_channel(client, receipt.contract)
    with pytest.raises(ConfigInvalid, match="not the contract of a state channel"):
        await check_channel(client, deployed.registry)


@pytest.mark.parametrize("release", EARLIER_CHANNELS)
async def test_a_node_anchors_in_the_channel_of_an_earlier_release(deployed: Any, release: str) -> None:
    await join(deployed, 1)
    receipt = await (await deployed.client()).sender.send(None, channel_creation(deployed.registry, release))
    contract = ChannelContract(await deployed.client(1), Address(receipt.contract))
    await contract.anchor(Anchor(1, Digest(b"r" * 32), 3, Digest(b"d" * 32)))
    assert await contract.last() == 1


async def test_a_node_pays_nothing_to_a_contract_that_no_release_has(deployed: Any) -> None:
    await join(deployed, 1)
    creation = channel_creation(deployed.registry)
    receipt = await (await deployed.client()).sender.send(None, bytes([*creation[:-1], creation[-1] + 1]))  # another spacing
    contract = ChannelContract(await deployed.client(1), Address(receipt.contract))
    with pytest.raises(Untrusted, match="no release has its code"):
        await contract.anchor(Anchor(1, Digest(b"r" * 32), 3, Digest(b"d" * 32)))
    assert await contract.last() == 0


async def test_what_an_operator_signed_twice_takes_its_stake(deployed: Any, address: Address) -> None:
    liar, honest = await join(deployed, 1), await join(deployed, 2)
    client, accuser = await deployed.client(1), ChannelContract(await deployed.client(3), address)
    await client.stake(liar, 10**18)
    receipts = []
    for signer in deployed.signers[1:3]:
        signatures = ChannelSignatures(client.chain_id, address, signer)
        found = [update(b"a"), update(b"b")]
        receipts.append([UpdateReceipt(one, await signatures.receive(one)) for one in found])
    with pytest.raises((Refused, InvalidInput)):
        await accuser.fork(honest, *receipts[0])
    with pytest.raises((Refused, InvalidInput)):
        await accuser.fork(liar, receipts[0][0], receipts[1][1])
    with pytest.raises((Refused, InvalidInput)):
        await accuser.fork(liar, receipts[0][0], receipts[0][0])
    assert (await client.stake_of(liar)).amount_wei == 10**18
    await accuser.fork(liar, *receipts[0])
    assert (await client.stake_of(liar)).amount_wei == 0
    with pytest.raises(Conflict, match="no stake"):
        await accuser.fork(liar, *receipts[0])
    await client.stake(liar, 10**18)
    await accuser.fork(liar, *receipts[0])
    assert (await client.stake_of(liar)).amount_wei == 0, "a lie is not paid for in advance"
