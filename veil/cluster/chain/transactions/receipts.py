"""Decodes the receipts of transactions, as far as they are used."""

from dataclasses import dataclass

import msgspec
from eth_utils.address import to_checksum_address

from veil.base.types import Address
from veil.cluster.chain.endpoints.rpc import LogEntry
from veil.cluster.chain.events import logs
from veil.cluster.chain.events.logs import RawLog


class RpcReceipt(msgspec.Struct, frozen=True, rename="camel"):
    """Holds a receipt as ``eth_getTransactionReceipt`` gives it; numbers are hexadecimal text."""

    transaction_hash: str
    block_number: str
    gas_used: str
    status: str
    logs: list[LogEntry]
    contract_address: str | None = None


@dataclass(frozen=True, slots=True)
class SentReceipt:
    """Holds a mined transaction that succeeded."""

    tx_hash: bytes
    block: int
    gas_used: int
    contract: Address | None
    logs: tuple[RawLog, ...]

    @classmethod
    def of(cls, receipt: RpcReceipt) -> SentReceipt:
        created_address = receipt.contract_address
        return cls(
            bytes.fromhex(receipt.transaction_hash[2:]),
            int(receipt.block_number, 16),
            int(receipt.gas_used, 16),
            Address(to_checksum_address(created_address)) if created_address else None,
            tuple(map(logs.parse, receipt.logs)),
        )
