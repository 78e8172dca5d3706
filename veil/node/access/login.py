"""People log in to this node's console with its token, or with a signature of an account that has rights."""

import hashlib
import hmac
from collections.abc import Mapping
from pathlib import Path

from eth_keys.exceptions import BadSignature
from eth_utils.address import is_address, to_checksum_address
from eth_utils.exceptions import ValidationError

from veil.client.kubeconfig import KubeConfig
from veil.console.login import Visitor
from veil.console.signing_texts import SigningTexts
from veil.errors import Forbidden, InvalidInput
from veil.node.access.guests import Guests
from veil.types import Address, Obj, Secret

MARK_CHARS = 8
"""Of the token's SHA-256: enough to find it in a file with several, and nothing to anybody who has none."""


class NodeLogin:
    """Implements :class:`veil.console.login.Login`. ``socket``: where the API answers the node's own people."""

    def __init__(self, *, name: str, token: Secret, socket: Path, guests: Guests, texts: SigningTexts) -> None:
        self._name = name
        self._token = token
        self._socket = socket
        self._guests = guests
        self._texts = texts

    def ways(self) -> Obj:
        return {"node": self._name, "token": hashlib.sha256(self._token.reveal()).hexdigest()[:MARK_CHARS]}

    def text(self, account: str, host: str) -> Obj:
        if not is_address(account):
            raise InvalidInput(f"{account!r} is not an account", hint="an account is 0x and 40 hexadecimal digits")
        nonce, text = self._texts.make(Address(to_checksum_address(account)), host)
        return {"nonce": nonce, "text": text}

    async def admit(self, given: Mapping[str, str], host: str) -> Visitor:
        if "token" in given:
            if not hmac.compare_digest(given["token"].encode(), self._token.reveal()):
                raise Forbidden("that is not this node's token", hint="it is in api/kubeconfig in the node's directory")
            return self._own()
        nonce = given.get("nonce", "")
        asked = self._texts.read(nonce, host)
        if asked is None:
            raise Forbidden("the sign-in message is unknown, has expired or was already used", hint="sign in again")
        if signer_of(asked.text, given.get("signature", "")) != asked.account:
            raise Forbidden(
                f"the signature is not from {asked.account}",
                hint="sign with the account's own key; a contract account cannot sign in",
            )
        if self._guests.is_operator(asked.account):
            self._texts.spend(nonce)
            return self._own()
        self._guests.check(asked.account)
        self._texts.spend(nonce)
        return Visitor(self._at(await self._guests.socket_of(asked.account)), asked.account)

    def _own(self) -> Visitor:
        return Visitor(self._at(self._socket))

    def _at(self, socket: Path) -> KubeConfig:
        return KubeConfig(server=f"unix://{socket}", context=self._name)


def signer_of(text: str, signature: str) -> Address | None:
    """Returns the account that signed ``text`` as a message (EIP-191); None for what is no signature."""
    from veil.chain.accounts import Account, encode_defunct

    try:
        return Address(Account.recover_message(encode_defunct(text=text), signature=signature))
    except (ValueError, TypeError, BadSignature, ValidationError):
        return None
