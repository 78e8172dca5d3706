"""Names one block, by which a joiner tells the members' chain from a second history made with the founder's first key.

The hash is CometBFT's. It also covers the validators, which the hash of geth's block does not.
"""

from pathlib import Path

import msgspec

from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.history import MembershipHistory
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.rules.genesis import Bytes32, Whole
from veil.errors import Untrusted


class Checkpoint(msgspec.Struct, frozen=True, array_like=True):
    """Names a block of CometBFT since the last recovery."""

    height: Whole
    block_hash: Bytes32


async def checkpoint_at(directory: Path, number: int) -> Checkpoint:
    """Returns a checkpoint that covers geth's block ``number``. Raises ChainUnavailable, OSError."""
    files = ChainFiles(directory)
    genesis = files.read_genesis()
    height = MembershipHistory(files, genesis).opening_heights() + max(0, number - genesis.start.number)
    return Checkpoint(height, await CometClient(files.comet_socket).block_hash(height))


async def has_reached(directory: Path, checkpoint: Checkpoint) -> bool:
    """True once this machine has the block. Raises Untrusted if it has another at that height, and ChainUnavailable."""
    try:
        block_hash = await CometClient(ChainFiles(directory).comet_socket).block_hash(checkpoint.height)
    except RpcRefused:
        return False
    if block_hash != checkpoint.block_hash:
        raise Untrusted(
            "this machine was given another chain than the one that the six words stand for, so its node was not started",
            hint="tell the other members. Then stop veil-chain, remove this directory, and have one of them invite you",
        )
    return True
