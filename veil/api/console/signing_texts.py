"""Writes the EIP-4361 text that a wallet signs to log in. Wallets compare it with the page that asks.

Anybody may ask for a text, so the process stores none of them. A text's nonce holds all that differs between two texts, and a
proof that this process made it. Each text is valid once, at the host that it names. https://eips.ethereum.org/EIPS/eip-4361
"""

import hashlib
import hmac
import struct
from typing import NamedTuple

import base58
from eth_utils.address import to_checksum_address

from veil.base.types import Address, Clock, Random, rfc3339

TEXT_S = 300
"""How long a person may take to sign."""

KEY_BYTES = 32
PROOF_BYTES = 12

_NONCE = struct.Struct(f">I20s4s{PROOF_BYTES}s")
"""A nonce holds the time when the text was made, the account, some random bytes, and the proof."""

LOOKS = "See what runs here. This signature costs nothing and changes nothing."
OPERATES = "Operate this node: the holder of this signature may change and run everything on it. It costs nothing."


class SigningRequest(NamedTuple):
    account: Address
    text: str


class SigningTexts:
    """Makes and checks the texts to sign.

    ``chain_id`` names the chain that says which rights an account has. ``operator`` is the node's operator, who gets all rights.
    """

    def __init__(self, chain_id: int, operator: Address, clock: Clock, random: Random) -> None:
        self._chain_id = chain_id
        self._operator = operator
        self._clock = clock
        self._random = random
        self._key = random.bytes(KEY_BYTES)
        self._ahead_s = clock.now_s() - clock.monotonic_s()
        self._used: dict[str, float] = {}
        """Holds each used nonce, with a time by which it has expired anyway."""

    def make(self, account: Address, host: str) -> tuple[str, str]:
        """Returns a new nonce, and the text that contains it."""
        made_s = int(self._now_s())
        raw = bytes.fromhex(account.removeprefix("0x"))
        random = self._random.bytes(4)
        nonce = base58.b58encode(_NONCE.pack(made_s, raw, random, self._proof(made_s, raw, random, host))).decode()
        return nonce, self._text(account, host, made_s, nonce)

    def read(self, nonce: str, host: str) -> SigningRequest | None:
        """Returns what was to be signed at ``host``; None if this process did not make the nonce, or it is too old or used."""
        try:
            made_s, raw, random, proof = _NONCE.unpack(base58.b58decode(nonce))
        except ValueError, struct.error:
            return None
        is_authentic = hmac.compare_digest(proof, self._proof(made_s, raw, random, host))
        if not is_authentic or nonce in self._used or self._now_s() >= made_s + TEXT_S:
            return None
        account = Address(to_checksum_address(raw))
        return SigningRequest(account, self._text(account, host, made_s, nonce))

    def spend(self, nonce: str) -> None:
        """Marks a nonce as used, after a visitor has signed in with it."""
        now_s = self._now_s()
        self._used = {used: until_s for used, until_s in self._used.items() if now_s < until_s}
        self._used[nonce] = now_s + TEXT_S

    def _now_s(self) -> float:
        """Returns Unix time by the monotonic clock, so that setting the machine's clock has no effect."""
        return self._clock.monotonic_s() + self._ahead_s

    def _proof(self, made_s: int, account: bytes, random: bytes, host: str) -> bytes:
        message = struct.pack(">I", made_s) + account + random + host.encode()
        return hmac.digest(self._key, message, hashlib.sha256)[:PROOF_BYTES]

    def _text(self, account: Address, host: str, made_s: int, nonce: str) -> str:
        statement = OPERATES if account.lower() == self._operator.lower() else LOOKS
        return (
            f"{host} wants you to sign in with your Ethereum account:\n{account}\n\n{statement}\n\n"
            f"URI: https://{host}\nVersion: 1\nChain ID: {self._chain_id}\nNonce: {nonce}\n"
            f"Issued At: {rfc3339(made_s)}\nExpiration Time: {rfc3339(made_s + TEXT_S)}"
        )
