"""Defines the EIP-712 messages that accounts sign in the channel, so that its contract can judge conflicting receipts."""

from functools import lru_cache
from typing import Any

from veil.chain.signed_messages import signer_of
from veil.chain.transactions.signer import Signer
from veil.types import Address
from veil.wire.channel import Update
from veil.wire.codec import digest

REMEMBERED = 4096
"""Signers of signatures: each certificate comes to a node from several others."""

_FIELDS = [
    {"name": "namespace", "type": "bytes16"},
    {"name": "number", "type": "uint64"},
    {"name": "update", "type": "bytes32"},
]
_DOMAIN = [
    {"name": "name", "type": "string"},
    {"name": "version", "type": "string"},
    {"name": "chainId", "type": "uint256"},
    {"name": "verifyingContract", "type": "address"},
]


class ChannelSignatures:
    """For one contract. ``signer``: this node's operator."""

    def __init__(self, chain_id: int, channel: Address, signer: Signer) -> None:
        self._chain_id = chain_id
        self._channel = channel
        self._signer = signer
        self.account = signer.address

    async def write(self, update: Update) -> bytes:
        """Its writer's: this account wants it."""
        return await self._signer.sign_typed(self._message("Update", update))

    async def receive(self, update: Update) -> bytes:
        """A home node's receipt: it has stored ``update``, and signs for no other one with its number."""
        return await self._signer.sign_typed(self._message("Receipt", update))

    def writer_of(self, update: Update, signature: bytes) -> Address | None:
        """Who wants it; None for what is no signature."""
        return self._signer_of("Update", update, signature)

    def receiver_of(self, update: Update, signature: bytes) -> Address | None:
        """Whose receipt that is; None for what is none."""
        return self._signer_of("Receipt", update, signature)

    @lru_cache(maxsize=REMEMBERED)  # noqa: B019 - there is one of these for as long as the node runs
    def _signer_of(self, kind: str, update: Update, signature: bytes) -> Address | None:
        return signer_of(self._message(kind, update), signature)

    def _message(self, kind: str, update: Update) -> dict[str, Any]:
        domain = {"name": "Veil channel", "version": "1", "chainId": self._chain_id, "verifyingContract": self._channel}
        content = {"namespace": update.namespace, "number": update.number, "update": digest(update)}
        return {"types": {"EIP712Domain": _DOMAIN, kind: _FIELDS}, "primaryType": kind, "domain": domain, "message": content}
