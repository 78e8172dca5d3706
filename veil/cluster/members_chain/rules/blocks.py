"""Defines what a block of CometBFT carries, and checks what geth leaves to its consensus client."""

from collections.abc import Sequence
from typing import Annotated

import msgspec
import rlp  # type: ignore[import-untyped]

from veil.cluster.members_chain.rules.genesis import Bytes20, Bytes32, Whole
from veil.cluster.members_chain.rules.removals import SignedRemoval

GAS_LIMIT = 30_000_000

TIP_WEI = 10**9
"""A unit of gas costs at least this. An allowance in gwei is therefore one in gas, and bounds what a member can store."""

BASE_FEE_LEAST_WEI = 7
"""Empty blocks bring the base fee down to this: EIP-1559 rounds a smaller step down to nothing."""

PRICE_LEAST_WEI = TIP_WEI + BASE_FEE_LEAST_WEI

BURNT = bytes(20)
"""Tips go to this account, which has no key: a proposer could otherwise fill its own blocks for nothing."""

AHEAD_MAX_S = 30
"""How far a block may be ahead of a validator's clock. Nodes complain from 120 s on."""

LEAD_S = 10
"""How far blocks that follow each other without a pause may get ahead of the proposer's clock.

It costs no vote, because validators of every release accept a block one second after its parent. It stays well below AHEAD_MAX_S,
from which they warn of the proposer's clock.
"""

IDLE_S = 1800
"""The longest pause between blocks. Every member stores each block, and every new member executes it."""

FRESH_S = 45.0
"""A block that is younger than this counts as current. Release 0.8.0 calls a chain without such a block stopped."""

PROPOSAL_MAX_BYTES = 10 << 20
"""A block full of the cheapest bytes has 7.5 MB."""

Grant = tuple[Bytes20, Whole]
"""An account, and the gwei that a block gives it."""


class EvmBlock(msgspec.Struct, frozen=True, array_like=True):
    """Holds what a proposer chooses of an execution payload. The hash also covers the fields that are fixed."""

    number: Whole
    block_hash: Bytes32
    parent_hash: Bytes32
    time_s: Whole
    state_root: Bytes32
    receipts_root: Bytes32
    bloom: Annotated[bytes, msgspec.Meta(min_length=256, max_length=256)]
    random: Bytes32
    extra: Annotated[bytes, msgspec.Meta(max_length=32)]
    gas_used: Whole
    base_fee_wei: Whole
    transactions: tuple[bytes, ...]
    grants: tuple[Grant, ...]


class BlockProposal(msgspec.Struct, frozen=True, array_like=True):
    """Holds the only transaction of a CometBFT block. It has several blocks only when it repeats those before a recovery."""

    blocks: Annotated[tuple[EvmBlock, ...], msgspec.Meta(min_length=1)]
    removal: SignedRemoval | None = None

    def to_bytes(self) -> bytes:
        return msgspec.msgpack.encode(self)


def proposal_in(transactions: Sequence[bytes]) -> BlockProposal | None:
    """Decodes a proposal. Returns None unless there is just one, in its shortest form: padding would fill disks for no gas."""
    try:
        (data,) = transactions
        proposal = msgspec.msgpack.decode(data, type=BlockProposal)
    except ValueError, msgspec.DecodeError, RecursionError:
        return None
    return proposal if proposal.to_bytes() == data else None


def next_time_s(parent: EvmBlock, now_s: float) -> int:
    return max(parent.time_s + 1, int(now_s))


def objection(block: EvmBlock, parent: EvmBlock, now_s: float) -> str:
    """Returns why ``block`` cannot follow ``parent``; empty if it can."""
    if (block.number, block.parent_hash) != (parent.number + 1, parent.block_hash):
        return "it does not follow the last final block"
    if not parent.time_s < block.time_s <= next_time_s(parent, now_s + AHEAD_MAX_S):
        return f"its time differs from this machine's clock by {block.time_s - now_s:+.0f} s"
    if any(_tip_wei(transaction, block.base_fee_wei) < TIP_WEI for transaction in block.transactions):
        return "a transaction pays too little"
    return ""


def pays_enough(transaction: bytes) -> bool:
    """True if a block may include it, now or once the base fee has fallen. geth's pool also keeps others, for ever."""
    return _tip_wei(transaction, BASE_FEE_LEAST_WEI) >= TIP_WEI


def _tip_wei(transaction: bytes, base_fee_wei: int) -> int:
    """Returns what a transaction pays above the base fee (EIP-1559, EIP-2930), or 0 for other bytes."""
    start, tip_index, max_fee_index = {b"\x02": (1, 2, 3), b"\x01": (1, 2, 2)}.get(transaction[:1], (0, 1, 1))
    try:
        fields = rlp.decode(transaction[start:])
        return min(int.from_bytes(fields[tip_index]), int.from_bytes(fields[max_fee_index]) - base_fee_wei)
    except rlp.DecodingError, IndexError, TypeError, RecursionError:
        return 0
