"""What a state channel's contract costs beside the registry."""

from collections.abc import Mapping
from typing import Any

from veil.base.types import SHARDS, Address, NamespaceId
from veil.cluster.chain.contract import calldata
from veil.cluster.channel.contract import ARTIFACT, SPACING_S, channel_creation
from veil.cluster.channel.signatures import ChannelSignatures
from veil.model.wire.channel import Update
from veil.model.wire.codec import digest

MEANINGS = {
    "channel_anchor": "`VeilChannel.anchor`: one root over all updates since the last anchor",
    "channel_fork": "`VeilChannel.fork`: two receipts that contradict each other slash a stake",
}

DAY = {
    "channel_anchor": 24 * 6,
    "append_256": 2 * SHARDS,
    "publish_node_info": 50,
    "publish_epoch": 1,
    "activate_epoch": 1,
}
"""The transactions of a day in which 50 nodes restart, 200 workloads are made and 200 rolled out, and the key epoch changes,
with a channel: an anchor in ten minutes, and what coordinators have signed is appended twice. All else is in the channel."""


def day(gas: Mapping[str, int]) -> int:
    """What DAY costs."""
    return sum(gas[name] * count for name, count in DAY.items())


async def measured(chain: Any, rpc: Any, signer: Any, peer: bytes) -> dict[str, int]:
    """``signer`` operates ``peer``, which has a stake, and holds every role."""
    made = await chain.sender.send(None, channel_creation(chain.registry))
    channel = Address(made.contract)
    await chain.grant_role("ARBITER", channel)

    async def gas(function: str, *args: Any) -> int:
        return int((await chain.sender.send(channel, calldata(function, *args, artifact=ARTIFACT))).gas_used)

    await gas("anchor", 1, b"r" * 32, 600, b"d" * 32)  # the first one sets slots that later ones only change
    await rpc.find(object, "evm_increaseTime", SPACING_S)
    anchor = await gas("anchor", 2, b"s" * 32, 600, b"e" * 32)
    signatures, receipts = ChannelSignatures(chain.chain_id, channel, signer), list[Any]()
    for state in (b"a", b"b"):
        update = Update(namespace=NamespaceId(b"n" * 16), number=1, before=b"", block=1, rows=(), dropped=(), state=state * 32)
        receipts += [(update.namespace, update.number, digest(update)), await signatures.receive(update)]
    return {"channel_anchor": anchor, "channel_fork": await gas("fork", peer, *receipts)}
