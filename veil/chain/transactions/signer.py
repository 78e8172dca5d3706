"""Defines what signs transactions: a key in this process, or anything else that has an address and signs."""

import os
from functools import cached_property
from pathlib import Path
from typing import Any, Protocol

import rlp  # type: ignore[import-untyped]
from eth_hash.backends.pysha3 import keccak256 as keccak
from eth_keys.datatypes import PrivateKey
from eth_utils.exceptions import ValidationError

from veil.errors import ConfigInvalid
from veil.types import Address, Secret

DYNAMIC_FEE = b"\x02"
"""What a transaction with EIP-1559's fees begins with (EIP-2718)."""

LEGACY_V = 35
"""What a transaction with one price adds to the signature's v and twice the chain's id (EIP-155)."""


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
        """Returns the key as eth_account has it, which transactions do without."""
        from veil.chain.accounts import Account

        return Account.from_key(self._key.to_bytes())

    @classmethod
    def generate(cls) -> "LocalSigner":
        return cls(Secret(os.urandom(32)))

    @classmethod
    def load(cls, path: Path) -> "LocalSigner":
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

    def encrypted(self, passphrase: str) -> dict[str, Any]:
        """Returns the key as an Ethereum keystore (version 3, scrypt)."""
        return dict(self._account.encrypt(passphrase))

    async def check(self) -> None:
        """Does nothing: a key in memory always signs."""

    async def sign_transaction(self, transaction: dict[str, Any]) -> bytes:
        """Assembles and signs the transaction itself: eth_account takes ten times as long, and a burst is signed in one go."""
        to = bytes.fromhex(transaction["to"][2:]) if transaction.get("to") else b""
        what = [transaction["gas"], to, transaction["value"], bytes(transaction["data"])]
        chain = transaction["chainId"]
        if "gasPrice" in transaction:
            fields = [transaction["nonce"], transaction["gasPrice"], *what]
            signature = self._key.sign_msg_hash(keccak(rlp.encode([*fields, chain, 0, 0])))
            return bytes(rlp.encode([*fields, 2 * chain + LEGACY_V + signature.v, signature.r, signature.s]))
        fees = [transaction["maxPriorityFeePerGas"], transaction["maxFeePerGas"]]
        fields = [chain, transaction["nonce"], *fees, *what, []]
        signature = self._key.sign_msg_hash(keccak(DYNAMIC_FEE + rlp.encode(fields)))
        return DYNAMIC_FEE + bytes(rlp.encode([*fields, signature.v, signature.r, signature.s]))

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
