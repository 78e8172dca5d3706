"""A chain in memory with one account, whose pool has geth's rules and words (core/txpool/legacypool).

Unlike anvil's, this pool keeps and counts a transaction that offers less than the base fee.
"""

import asyncio
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

import rlp  # type: ignore[import-untyped]
from eth_hash.auto import keccak

GWEI = 10**9
BLOCK_S = 12.0


class PoolRefuses(Exception):
    """Carries the pool's words."""


@dataclass(frozen=True)
class Pooled:
    hash: str
    nonce: int
    tip: int
    most: int
    gas: int
    data: bytes

    @classmethod
    def of(cls, raw: bytes) -> Pooled:
        fields = rlp.decode(raw[1:])
        nonce, tip, most, gas = (int.from_bytes(one, "big") for one in fields[1:5])
        return cls("0x" + keccak(raw).hex(), nonce, tip, most, gas, fields[7])


@dataclass
class GethPool:
    base_fee: int = GWEI
    tip: int = GWEI
    """The endpoint suggests this tip."""
    delegated: bool = False
    quiet: bool = False
    """Without --txpool.nolocals, geth answers with the hash where the pool has no place for a delegated account."""
    full_for: int = 0
    """So many more transactions are refused as by a full pool."""
    halted: bool = False
    estimate: int = 21_000
    block: int = 0
    head_lag: int = 0
    """The head is so many blocks behind the receipts."""
    spent_wei: int = 0
    kept: dict[int, Pooled] = field(default_factory=dict)
    mined: list[Pooled] = field(default_factory=list)
    offered: list[Pooled] = field(default_factory=list)

    async def make_blocks(self) -> None:
        while True:
            await asyncio.sleep(BLOCK_S)
            if not self.halted:
                self._mine()

    def _mine(self) -> None:
        self.block += 1
        while (first := self.kept.get(len(self.mined))) and first.most >= self.base_fee:
            self.mined.append(self.kept.pop(first.nonce))
            self.spent_wei += first.gas * min(first.most, self.base_fee + first.tip)

    async def exchange(self, data: bytes) -> tuple[int, Mapping[str, str], bytes]:
        """Answers the body of an HTTP request."""
        asked = json.loads(data)
        answer = [self._answer(call) for call in asked] if isinstance(asked, list) else self._answer(asked)
        return 200, {}, json.dumps(answer).encode()

    def _answer(self, call: dict[str, Any]) -> dict[str, Any]:
        try:
            result = self._result(call["method"], *call["params"])
        except PoolRefuses as error:
            return {"id": call["id"], "error": {"code": -32000, "message": str(error)}}
        return {"id": call["id"], "result": hex(result) if isinstance(result, int) else result}

    def _result(self, method: str, *params: Any) -> Any:
        match method:
            case "eth_sendRawTransaction":
                return self._add(Pooled.of(bytes.fromhex(params[0][2:])))
            case "eth_getTransactionCount":
                return self._free() if params[1] == "pending" else len(self.mined)
            case "eth_getTransactionByHash":
                return next(({"hash": one.hash} for one in (*self.kept.values(), *self.mined) if one.hash == params[0]), None)
            case "eth_getTransactionReceipt":
                receipt = {"transactionHash": params[0], "blockNumber": "0x1", "gasUsed": "0x5208", "status": "0x1", "logs": []}
                return receipt if any(one.hash == params[0] for one in self.mined) else None
        head = max(self.block - self.head_lag, 0)
        return {
            "eth_blockNumber": head,
            "eth_getBlockByNumber": {"number": hex(head), "gasLimit": hex(30_000_000), "baseFeePerGas": hex(self.base_fee)},
            "eth_maxPriorityFeePerGas": self.tip,
            "eth_gasPrice": self.base_fee + self.tip,
            "eth_estimateGas": self.estimate,
            "eth_getBalance": 1000 * 10**18,
            "eth_chainId": 1337,
        }[method]

    def _free(self) -> int:
        free = len(self.mined)
        while free in self.kept:
            free += 1
        return free

    def _add(self, new: Pooled) -> str:
        self.offered.append(new)
        old = self.kept.get(new.nonce)
        if old == new:
            raise PoolRefuses("already known")
        if new.nonce < len(self.mined):
            raise PoolRefuses("nonce too low")
        if self.full_for:
            self.full_for -= 1
            raise PoolRefuses("transaction underpriced")
        if self.delegated and self.quiet and new.nonce != len(self.mined):
            return new.hash
        if self.delegated and old is None and self.kept:
            raise PoolRefuses("in-flight transaction limit reached for delegated accounts")
        if self.delegated and new.nonce != len(self.mined):
            raise PoolRefuses("gapped-nonce tx from delegated accounts")
        if old and any(now <= was or now < was * 110 // 100 for now, was in ((new.most, old.most), (new.tip, old.tip))):
            raise PoolRefuses("replacement transaction underpriced")
        self.kept[new.nonce] = new
        return new.hash
