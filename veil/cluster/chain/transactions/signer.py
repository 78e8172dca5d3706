"""Defines what signs transactions: a key in this process, or anything else that has an address and signs."""

import os
from functools import cached_property
from pathlib import Path
from typing import Any, Protocol

from eth_keys.datatypes import PrivateKey
from eth_utils.address import to_checksum_address
from eth_utils.exceptions import ValidationError

from veil.base.types import Address, Secret
from veil.errors import ConfigInvalid


class Signer(Protocol):
    """Signs for one secp256k1 account. It is asynchronous, because the key may be elsewhere."""

    address: Address

    async def check(self) -> None:
        """Checks that the signer works. Nodes call it when they start."""
        ...

    async def sign_transaction(self, transaction: dict[str, Any]) -> bytes:
        """Returns the raw signed transaction, ready to be sent."""
        ...

    async def sign_typed(self, message: dict[str, Any]) -> bytes:
        """Returns 65 bytes (r, s, v with v 27 or 28) over ``message``, an EIP-712 message with its types and domain."""
        ...


class LocalSigner:
    """Signs with a key in memory."""

    def __init__(self, key: Secret) -> None:
        try:
            self._key = PrivateKey(key.reveal())
        except (ValueError, TypeError, ValidationError) as error:
            raise ConfigInvalid("not a secp256k1 key", hint="32 bytes, 64 hexadecimal digits") from error
        self.address = Address(self._key.public_key.to_checksum_address())

    @cached_property
    def _account(self) -> Any:
        """Returns the key as eth_account has it. A process that signs nothing does without that library."""
        from veil.cluster.chain.accounts import Account

        return Account.from_key(self._key.to_bytes())

    @classmethod
    def generate(cls) -> LocalSigner:
        return cls(Secret(os.urandom(32)))

    @classmethod
    def load(cls, path: Path) -> LocalSigner:
        """Returns the key in ``path`` (64 hexadecimal digits, 0x allowed, readable by its owner only). Raises ConfigInvalid."""
        try:
            text = private_text(path).strip().removeprefix("0x")
            key = Secret(bytes.fromhex(text))
        except (OSError, ValueError) as error:
            raise ConfigInvalid(f"{path}: not an operator key: {type(error).__name__}", hint="64 hexadecimal digits") from error
        return cls(key)

    def save(self, path: Path) -> None:
        """Writes the key, readable by its owner only. Never overwrites."""
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(descriptor, "w") as file:
            file.write(self._key.to_bytes().hex() + "\n")

    async def check(self) -> None:
        """Does nothing: a key in memory always signs."""

    async def sign_transaction(self, transaction: dict[str, Any]) -> bytes:
        # eth_account takes the sender from the key and the type from the fees, and refuses an explicit type 0.
        fields = {name: value for name, value in transaction.items() if name not in ("from", "type", "to")}
        if transaction.get("to"):
            fields["to"] = to_checksum_address(transaction["to"])
        return bytes(self._account.sign_transaction(fields).raw_transaction)

    async def sign_typed(self, message: dict[str, Any]) -> bytes:
        return bytes(self._account.sign_typed_data(full_message=message).signature)


def private_text(path: Path) -> str:
    """Returns what is in ``path``, which its owner alone may read. Raises ConfigInvalid, OSError."""
    if path.stat().st_mode & 0o077:
        raise ConfigInvalid(
            f"{path}: other users may read this key",
            hint=f"chmod 600 {path}; for a secret that Kubernetes mounts: defaultMode: 0400",
        )
    return path.read_text()
