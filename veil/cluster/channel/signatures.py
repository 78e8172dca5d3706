"""Defines the EIP-712 messages that accounts sign in the channel, so that its contract can judge conflicting receipts."""

from functools import lru_cache
from typing import Any

from veil.base.types import Address
from veil.cluster.chain.signed_messages import signer_of
from veil.cluster.chain.transactions.signer import Signer
from veil.model.wire.channel import Update
from veil.model.wire.codec import digest

REMEMBERED = 4096
"""How many recovered signers are cached: each certificate reaches a node from several others."""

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
    """Makes and checks the signatures for one channel's contract. ``signer`` is this node's operator."""

    def __init__(self, chain_id: int, channel: Address, signer: Signer) -> None:
        self._chain_id = chain_id
        self._channel = channel
        self._signer = signer
        self.account = signer.address

    async def write(self, update: Update) -> bytes:
        """Returns the writer's signature, which says that this account proposes ``update``."""
        return await self._signer.sign_typed(self._message("Update", update))

    async def receive(self, update: Update) -> bytes:
        """Returns a home node's receipt, which says that it has stored ``update`` and signs for no other with its number."""
        return await self._signer.sign_typed(self._message("Receipt", update))

    def writer_of(self, update: Update, signature: bytes) -> Address | None:
        """Returns the account that signed ``update`` as its writer; None if the bytes are no signature."""
        return self._signer_of("Update", update, signature)

    def receiver_of(self, update: Update, signature: bytes) -> Address | None:
        """Returns the account that gave this receipt; None if the bytes are no signature."""
        return self._signer_of("Receipt", update, signature)

    @lru_cache(maxsize=REMEMBERED)  # noqa: B019 - there is one of these for as long as the node runs
    def _signer_of(self, kind: str, update: Update, signature: bytes) -> Address | None:
        return signer_of(self._message(kind, update), signature)

    def _message(self, kind: str, update: Update) -> dict[str, Any]:
        domain = {"name": "Veil channel", "version": "1", "chainId": self._chain_id, "verifyingContract": self._channel}
        content = {"namespace": update.namespace, "number": update.number, "update": digest(update)}
        return {"types": {"EIP712Domain": _DOMAIN, kind: _FIELDS}, "primaryType": kind, "domain": domain, "message": content}
