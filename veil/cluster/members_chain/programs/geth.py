"""Talks to geth through its Unix socket, which also serves the Engine API (ethereum/execution-apis, shanghai.md)."""

import asyncio
import os
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import msgspec

from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.members_chain.files import short_path
from veil.cluster.members_chain.rules.allowance import AccountState
from veil.cluster.members_chain.rules.blocks import BURNT, GAS_LIMIT, PRICE_LEAST_WEI, EvmBlock, Grant
from veil.errors import ChainUnavailable

ANSWER_DEADLINE_S = 120.0
ANSWER_MAX_BYTES = 1 << 30

BUILD_WAITS_S = (0.01, 0.03, 0.2, 1.0)
"""How long each try waits for geth to fill a block. geth does not say when it is done, and returns an empty block before."""


def to_hex(data: bytes) -> str:
    return "0x" + data.hex()


def from_hex(text: str) -> bytes:
    return bytes.fromhex(text[2:])


class GethClient:
    """Calls geth. Raises ChainUnavailable if it is unreachable, and RpcRefused if it answers with an error."""

    def __init__(self, socket: Path) -> None:
        self._socket = socket

    @asynccontextmanager
    async def _open_request(self, method: str, *params: Any) -> AsyncIterator[asyncio.StreamReader]:
        try:
            with short_path(self._socket) as path:
                reader, writer = await asyncio.open_unix_connection(path, limit=ANSWER_MAX_BYTES)
            try:
                writer.write(msgspec.json.encode({"jsonrpc": "2.0", "id": 0, "method": method, "params": params}))
                yield reader
            finally:
                writer.close()
        except (OSError, msgspec.DecodeError) as error:
            raise ChainUnavailable(f"geth does not answer: {error}", hint="see `systemctl status veil-chain`") from error

    async def call(self, method: str, *params: Any) -> Any:
        async with self._open_request(method, *params) as reader, asyncio.timeout(ANSWER_DEADLINE_S):
            answer = msgspec.json.decode(await reader.readline())
        if "error" in answer:
            raise RpcRefused(method, answer["error"]["code"], answer["error"]["message"])
        return answer["result"]

    async def new_transactions(self) -> AsyncIterator[bytes]:
        """Yields the hash of each transaction that becomes ready for a block."""
        async with self._open_request("eth_subscribe", "newPendingTransactions") as reader:
            await reader.readline()
            while True:
                yield from_hex(msgspec.json.decode(await reader.readline())["params"]["result"])

    async def serve(self, host: str, port: int) -> None:
        """Opens the RPC endpoint at ``host``, a loopback address."""
        await self.call("admin_startHTTP", host, port, None, "eth,net,web3", "localhost")
        await self.call("admin_startWS", host, port, None, "eth,net,web3")

    async def block(self, number: int | None = None) -> EvmBlock:
        """Returns a block that geth has; without a number, the newest."""
        fields = await self.call("eth_getBlockByNumber", "latest" if number is None else hex(number), False)
        if fields["transactions"]:
            fields |= (await self.call("engine_getPayloadBodiesByHashV1", [fields["hash"]]))[0]
        return _block(fields | {"blockNumber": fields["number"], "blockHash": fields["hash"], "prevRandao": fields["mixHash"]})

    async def sender_and_data(self, block: EvmBlock, index: int) -> tuple[bytes, bytes]:
        """Returns the account that has signed the block's transaction with this index, and the transaction's data."""
        fields = await self.call("eth_getTransactionByBlockHashAndIndex", to_hex(block.block_hash), hex(index))
        return from_hex(fields["from"]), from_hex(fields["input"])

    async def account(self, account: bytes) -> AccountState:
        wei = await self.call("eth_getBalance", to_hex(account), "latest")
        nonce = await self.call("eth_getTransactionCount", to_hex(account), "latest")
        return AccountState(int(wei, 16) // 10**9, int(nonce, 16))

    async def has_work(self) -> bool:
        """True if a transaction is ready for a block, and pays enough for one."""
        for by_nonce in (await self.call("txpool_inspect"))["pending"].values():
            *_, price_wei, _unit = by_nonce[min(by_nonce, key=int)].split()
            if int(price_wei) >= PRICE_LEAST_WEI:
                return True
        return False

    async def build(self, parent: EvmBlock, time_s: int, grants: Sequence[Grant]) -> EvmBlock:
        """Returns a new block with the transactions of geth's pool."""
        attributes = {"timestamp": hex(time_s), "suggestedFeeRecipient": to_hex(BURNT), "withdrawals": _withdrawals(grants)}
        for wait_s in BUILD_WAITS_S:
            has_work = await self.has_work()
            payload_id = await self._update_fork_choice(parent, attributes | {"prevRandao": to_hex(os.urandom(32))})
            await asyncio.sleep(wait_s)
            block = _block((await self.call("engine_getPayloadV2", payload_id))["executionPayload"])
            if block.transactions or not has_work:
                break
        return block

    async def execute(self, block: EvmBlock) -> str:
        """Returns why the block is invalid; empty if it is valid."""
        try:
            verdict = await self.call("engine_newPayloadV2", _payload(block))
        except RpcRefused as error:
            return error.said
        return "" if verdict["status"] == "VALID" else str(verdict.get("validationError") or verdict["status"])

    async def make_final(self, block: EvmBlock) -> None:
        await self._update_fork_choice(block, None)

    async def _update_fork_choice(self, block: EvmBlock, attributes: dict[str, Any] | None) -> str | None:
        choice = dict.fromkeys(("headBlockHash", "safeBlockHash", "finalizedBlockHash"), to_hex(block.block_hash))
        answer = await self.call("engine_forkchoiceUpdatedV2", choice, attributes)
        if answer["payloadStatus"]["status"] != "VALID":
            raise ChainUnavailable(f"geth does not make block {block.number} final: {answer['payloadStatus']}")
        return str(answer["payloadId"]) if attributes else None


_NUMBERS = {"number": "blockNumber", "time_s": "timestamp", "gas_used": "gasUsed", "base_fee_wei": "baseFeePerGas"}
_BYTES = {
    "block_hash": "blockHash",
    "parent_hash": "parentHash",
    "state_root": "stateRoot",
    "receipts_root": "receiptsRoot",
    "bloom": "logsBloom",
    "random": "prevRandao",
    "extra": "extraData",
}


def _block(payload: dict[str, Any]) -> EvmBlock:
    fields: dict[str, Any] = {ours: int(payload[theirs], 16) for ours, theirs in _NUMBERS.items()}
    fields |= {ours: from_hex(payload[theirs]) for ours, theirs in _BYTES.items()}
    grants = tuple((from_hex(withdrawal["address"]), int(withdrawal["amount"], 16)) for withdrawal in payload["withdrawals"])
    return EvmBlock(**fields, transactions=tuple(map(from_hex, payload["transactions"])), grants=grants)


def _payload(block: EvmBlock) -> dict[str, Any]:
    return {
        **{theirs: hex(getattr(block, ours)) for ours, theirs in _NUMBERS.items()},
        **{theirs: to_hex(getattr(block, ours)) for ours, theirs in _BYTES.items()},
        "feeRecipient": to_hex(BURNT),
        "gasLimit": hex(GAS_LIMIT),
        "transactions": list(map(to_hex, block.transactions)),
        "withdrawals": _withdrawals(block.grants),
    }


def _withdrawals(grants: Sequence[Grant]) -> list[dict[str, str]]:
    return [{"index": "0x0", "validatorIndex": "0x0", "address": to_hex(to), "amount": hex(gwei)} for to, gwei in grants]
