"""People log in to this node's console at the organisation's provider, with a token, or with an account's signature."""

import hashlib
import hmac
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from eth_keys.exceptions import BadSignature
from eth_utils.address import is_address, to_checksum_address
from eth_utils.exceptions import ValidationError

from veil.api.console.login import Visitor
from veil.api.console.sessions import LASTS_S, Halves
from veil.api.console.signing_texts import SigningTexts
from veil.api.signin.sign_ins import SignIns
from veil.base.types import Address, Obj, Secret
from veil.client.kubeconfig import KubeConfig
from veil.client.sign_in import PROGRAM_PREFIX, SESSION_PREFIX, SignInProof
from veil.errors import Forbidden, InvalidInput, Refused, Unavailable
from veil.node.access.account_sockets import GuestAccounts

MARK_CHARS = 8
"""How many digits of the token's SHA-256 the login page gets: enough to pick it from a file with several."""


class NodeLogin:
    """Implements :class:`veil.api.console.login.Login`, whose methods say what they return.

    ``socket`` is where the API answers the operator and the node's users. ``guests`` are people here, not replicas: accounts that
    sign in with a signature and may only look. Each gets a socket of its own. ``sign_ins`` is None for a node without users.
    """

    def __init__(
        self, *, name: str, token: Secret, socket: Path, guests: GuestAccounts, texts: SigningTexts, sign_ins: SignIns | None
    ) -> None:
        self._sign_ins = sign_ins
        self._name = name
        self._token = token
        self._socket = socket
        self._guests = guests
        self._texts = texts

    def ways(self) -> Obj:
        provider = {"provider": True} if self._sign_ins is not None and self._sign_ins.has_provider else {}
        return {"node": self._name, "token": hashlib.sha256(self._token.reveal()).hexdigest()[:MARK_CHARS], **provider}

    def text(self, account: str, host: str) -> Obj:
        if not is_address(account):
            raise InvalidInput(f"{account!r} is not an account", hint="an account is 0x and 40 hexadecimal digits")
        nonce, text = self._texts.make(Address(to_checksum_address(account)), host)
        return {"nonce": nonce, "text": text}

    async def admit(self, given: Mapping[str, str], host: str) -> Visitor:
        if given.get("token", "").startswith((PROGRAM_PREFIX, SESSION_PREFIX)):
            return self._token_visitor(given["token"])
        if "token" in given:
            if not hmac.compare_digest(given["token"].encode(), self._token.reveal()):
                raise Forbidden("that is not this node's token", hint="it is in api/kubeconfig in the node's directory")
            return self._operator_visitor()
        nonce = given.get("nonce", "")
        challenge = self._texts.read(nonce, host)
        if challenge is None:
            raise Forbidden("the sign-in message is unknown, has expired or was already used", hint="sign in again")
        if signer_of(challenge.text, given.get("signature", "")) != challenge.account:
            raise Forbidden(
                f"the signature is not from {challenge.account}",
                hint="sign with the account's own key; a contract account cannot sign in",
            )
        if self._guests.is_operator(challenge.account):
            self._texts.spend(nonce)
            return self._operator_visitor()
        self._guests.check(challenge.account)
        self._texts.spend(nonce)
        return Visitor(self._config_for(await self._guests.socket_of(challenge.account)), challenge.account)

    async def provider_page(self, host: str) -> Obj:
        offer = await self._users().people().offer_page(f"https://{host}/")
        return {"url": offer.url, "state": offer.state, "verifier": offer.verifier}

    async def begin(self, code: str, verifier: str, host: str, source: str) -> tuple[Halves, str]:
        """Completes a sign-in at the provider, and returns the two halves of the session's token, and the user's name.

        The browser keeps one half as a cookie, and the page sends the other as a header. A cookie alone must be worth nothing,
        because browsers send it to every port of the host (:mod:`veil.api.console.sessions`). Together the halves make up the
        whole token, so the console has nothing to keep.
        """
        session = await self._users().people().begin(SignInProof(verifier, code, f"https://{host}/"), source, LASTS_S)
        secret = session.token.removeprefix(SESSION_PREFIX)
        return Halves(secret[: len(secret) // 2], secret[len(secret) // 2 :]), session.user

    def visitor(self, halves: Halves, admitted: Visitor | None) -> Visitor | None:
        """Returns the person or program behind a request; None if their token is not valid now.

        ``admitted`` is what :meth:`admit` returned for this session, if the session began there.
        """
        if admitted is None:  # a session of `begin`: its halves are the token
            token = _join_halves(halves)
        elif admitted.config.token is None:  # the operator or a guest, who has no user's token that could end
            return admitted
        else:
            token = admitted.config.token.reveal().decode()
        try:
            return self._token_visitor(token)
        except Refused, Unavailable:
            return None

    async def end(self, halves: Halves) -> None:
        if self._sign_ins is not None:
            await self._sign_ins.sign_out(_join_halves(halves))

    def _users(self) -> SignIns:
        if self._sign_ins is None:
            raise Forbidden("this node has no users", hint="use the node's token")
        return self._sign_ins

    def _token_visitor(self, token: str) -> Visitor:
        user = self._users().credential(token).user
        namespace = next((grant.namespace for grant in user.grants if grant.namespace), "default")
        return Visitor(replace(self._config_for(self._socket), token=Secret(token.encode()), namespace=namespace), user=user.name)

    def _operator_visitor(self) -> Visitor:
        return Visitor(self._config_for(self._socket))

    def _config_for(self, socket: Path) -> KubeConfig:
        return KubeConfig(server=f"unix://{socket}", context=self._name)


def _join_halves(halves: Halves) -> str:
    return f"{SESSION_PREFIX}{halves.cookie}{halves.key}" if len(halves.cookie) == len(halves.key) else ""


def signer_of(text: str, signature: str) -> Address | None:
    """Returns the account that signed ``text`` as a message (EIP-191); None for what is no signature."""
    from veil.cluster.chain.accounts import Account, encode_defunct

    try:
        return Address(Account.recover_message(encode_defunct(text=text), signature=signature))
    except ValueError, TypeError, BadSignature, ValidationError:
        return None
