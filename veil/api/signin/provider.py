"""Speaks to the organisation's OpenID provider, and keeps its addresses and keys on disk for the time when it is down.

Each method tells a refusal (ProviderRefusal) from an outage (Unavailable): only a refusal signs a person out.
A ProviderFailure may be either.
Source: OpenID Connect Discovery 1.0, RFC 6749 (OAuth), RFC 7636 (PKCE), RFC 8628 (device codes).
"""

import asyncio
import logging
import ssl
from base64 import b64encode
from collections.abc import Mapping
from contextlib import suppress
from enum import Enum, auto
from pathlib import Path
from typing import Annotated, TypeVar
from urllib.parse import quote_plus, urlencode

import msgspec
from joserfc.jwk import Key

from veil.api.signin.id_tokens import Person, UnknownSigner, person_in, signing_keys
from veil.base.concurrency.deadlines import Deadline
from veil.base.durable import replace_file
from veil.base.outbound.hosts import ANYWHERE
from veil.base.outbound.sessions import Requests
from veil.base.outbound.trust import trusting
from veil.base.settings.groups import OidcSettings
from veil.base.types import Clock, Obj
from veil.errors import ConfigInvalid, Forbidden, RequestFailed, Unavailable, VeilError

log = logging.getLogger(__name__)

ANSWER_S = 20.0
ANSWER_MAX_BYTES = 256 << 10

READ_AGAIN_S = 10.0
"""Strangers' requests make the node read the provider's keys at most this often."""

SCOPES = ("email", "profile", "groups", "offline_access")
"""The node asks for those that the provider offers."""

_REFUSING = (400, 401, 403, 428)  # Google answers 428 while a device code waits
_WRONG_CLIENT = ("invalid_client", "unauthorized_client")
_SEE_LOG = "try again later, or see the provider's log"
_OUTAGES = ("server_error", "temporarily_unavailable")

T = TypeVar("T")
_Https = Annotated[str, msgspec.Meta(pattern=r"^https://[!-~]+\Z")]


class ProviderRefusal(Forbidden):
    """The provider has answered, and said no. ``code`` is OAuth's error code."""

    code = ""


class ProviderFailure(RequestFailed):
    """The provider fails at this request without a reason, or hangs. Dex does either for a deleted person."""


class _ClientProof(Enum):
    """Says where a request names the client and its secret."""

    FORM = auto()
    """Dex reads only this when it gives a device code."""
    HEADER = auto()
    """Okta refuses a request that names the client in the form too."""
    HEADER_AND_ID = auto()
    """RFC 8628 lets a request for a device code name the client beside the header."""


class ProviderTokens(msgspec.Struct, frozen=True):
    id_token: str | None = None
    refresh_token: str | None = None


class DeviceCode(msgspec.Struct, frozen=True):
    device_code: str
    user_code: str
    expires_in: int
    verification_uri: _Https | None = None
    verification_url: _Https | None = None
    """Google uses this name."""
    verification_uri_complete: _Https | None = None
    interval: int = 5

    def __post_init__(self) -> None:
        if not self.page:
            raise ValueError("it has no verification_uri")

    @property
    def page(self) -> str:
        """Returns the address at which the person confirms the code."""
        return self.verification_uri_complete or self.verification_uri or self.verification_url or ""


class _Refusal(msgspec.Struct):
    error: str
    error_description: str | None = None


class _Addresses(msgspec.Struct):
    issuer: str
    authorization_endpoint: _Https
    token_endpoint: _Https
    jwks_uri: _Https
    device_authorization_endpoint: _Https | None = None
    scopes_supported: tuple[str, ...] = ("email", "profile", "offline_access")
    token_endpoint_auth_methods_supported: tuple[str, ...] = ("client_secret_basic",)
    grant_types_supported: tuple[str, ...] = ()
    cloud_instance_name: str | None = None
    """Only Entra ID has this field."""


class _Keys(msgspec.Struct):
    keys: list[Obj]


class _Published(msgspec.Struct, tag="veil.provider/1"):
    addresses: _Addresses
    keys: list[Obj]


class OidcProvider:
    """Talks to the provider that ``settings`` name. The file ``cache`` keeps its addresses and keys. Raises ConfigInvalid."""

    def __init__(self, settings: OidcSettings, cache: Path, clock: Clock) -> None:
        self.settings = settings
        self._cache = cache
        self._clock = clock
        self._trust = _trust(settings)
        self._secret = _secret(settings)
        self._published: _Published | None = None
        self._keys: list[Key] = []
        self._reading = asyncio.Lock()
        self._read_s = float("-inf")
        self._outage = ""
        self._accepted_proofs: dict[str, _ClientProof] = {}
        """The proof that worked last, by the endpoint's address."""
        with suppress(OSError, ValueError, msgspec.DecodeError):  # the provider has the original
            cached = msgspec.json.decode(cache.read_bytes(), type=_Published)
            if cached.addresses.issuer == settings.issuer:
                self._use(cached)

    async def read(self, *, unless_within_s: float = 0.0) -> None:
        """Reads the provider's addresses and keys again, unless it has tried that within ``unless_within_s``.

        Raises Unavailable if the last try failed.
        """
        async with self._reading:
            if self._clock.monotonic_s() - self._read_s >= unless_within_s:
                try:
                    await self._read()
                    self._outage = ""
                except VeilError as error:
                    self._outage = error.message
                self._read_s = self._clock.monotonic_s()
        if self._outage:
            raise _outage_error(self._outage)

    async def person(self, id_token: str, *, is_fresh: bool = False) -> Person:
        """Returns the person in a token. Raises Forbidden, Unavailable.

        ``is_fresh`` means that the provider itself has just sent the token, so an unknown key is looked up at once.
        """
        with suppress(UnknownSigner):
            return person_in(id_token, self._keys, self.settings, self._clock.now_s())
        await self.read(unless_within_s=0.0 if is_fresh else READ_AGAIN_S)
        return person_in(id_token, self._keys, self.settings, self._clock.now_s())

    async def page(self, asked: Mapping[str, str]) -> str:
        """Returns the address at which a browser signs in."""
        addresses = await self._addresses()
        scope = self._scope(addresses)
        page = addresses.authorization_endpoint
        query = {"response_type": "code", "client_id": self.settings.client_id, "scope": scope, **asked}
        if "offline_access" not in addresses.scopes_supported:
            query["access_type"] = "offline"  # Google gives a refresh token only for this; others ignore it
        if self.settings.prompt == "consent" or (self.settings.prompt == "auto" and _needs_consent(addresses, scope)):
            query["prompt"] = "consent"
        return f"{page}{'&' if '?' in page else '?'}{urlencode(query)}"

    async def device_code(self, asked: Mapping[str, str]) -> DeviceCode:
        """Returns a code that a person confirms on another machine."""
        addresses = await self._addresses()
        if addresses.device_authorization_endpoint is None:
            raise Forbidden("the provider offers no device codes", hint="use `veil login --browser`")
        return await self._post(addresses.device_authorization_endpoint, {"scope": self._scope(addresses), **asked}, DeviceCode)

    async def tokens(self, grant: Mapping[str, str]) -> ProviderTokens:
        """Trades a code or a refresh token for tokens, which are not checked yet."""
        return await self._post((await self._addresses()).token_endpoint, grant, ProviderTokens)

    def _scope(self, addresses: _Addresses) -> str:
        scopes = self.settings.scopes or [scope for scope in SCOPES if scope in addresses.scopes_supported]
        return " ".join(dict.fromkeys(("openid", *scopes)))

    async def _addresses(self) -> _Addresses:
        if self._published is None:
            await self.read(unless_within_s=READ_AGAIN_S)
        assert self._published is not None
        return self._published.addresses

    async def _read(self) -> None:
        addresses = await self._ask(f"{self.settings.issuer.rstrip('/')}/.well-known/openid-configuration", _Addresses)
        if addresses.issuer != self.settings.issuer:
            raise _outage_error(
                f"the provider calls itself {addresses.issuer!r}, and VEIL_OIDC_ISSUER is {self.settings.issuer!r}"
            )
        published = _Published(addresses, (await self._ask(addresses.jwks_uri, _Keys)).keys)
        if published != self._published:
            self._use(published)
            try:
                await asyncio.to_thread(replace_file, self._cache, msgspec.json.encode(published))
            except OSError as error:
                log.warning("the provider's keys cannot be saved: %s", error)

    def _use(self, published: _Published) -> None:
        self._keys = list(signing_keys(published.keys))
        self._published = published

    async def _post(self, url: str, form: Mapping[str, str], kind: type[T]) -> T:
        """Posts ``form``, and tries each way of proving the client until the provider accepts one.

        A provider may bind a client to one proof, and does not publish which. A refused proof spends no code or token.
        """
        if not self._secret:
            return await self._ask(url, kind, {"client_id": self.settings.client_id, **form})
        refusals = []
        for proof in self._proofs(url, await self._addresses()):
            fields, headers = self._credentials(proof)
            try:
                answer = await self._ask(url, kind, {**fields, **form}, headers)
            except ProviderRefusal as refusal:
                if refusal.code not in _WRONG_CLIENT and kind is not DeviceCode:
                    raise
                refusals.append(refusal)
            else:
                self._accepted_proofs[url] = proof
                return answer
        raise refusals[0]

    def _proofs(self, url: str, addresses: _Addresses) -> list[_ClientProof]:
        methods = addresses.token_endpoint_auth_methods_supported
        if "client_secret_basic" not in methods:
            return [_ClientProof.FORM]
        proofs = [_ClientProof.FORM, _ClientProof.HEADER] if "client_secret_post" in methods else [_ClientProof.HEADER]
        if url == addresses.device_authorization_endpoint:
            proofs.append(_ClientProof.HEADER_AND_ID)
        return sorted(proofs, key=lambda proof: proof is not self._accepted_proofs.get(url))

    def _credentials(self, proof: _ClientProof) -> tuple[dict[str, str], dict[str, str]]:
        """Returns the form's fields, and the headers."""
        client = {"client_id": self.settings.client_id}
        if proof is _ClientProof.FORM:
            return client | {"client_secret": self._secret}, {}
        login = f"{quote_plus(self.settings.client_id)}:{quote_plus(self._secret)}"
        return {} if proof is _ClientProof.HEADER else client, {"Authorization": f"Basic {b64encode(login.encode()).decode()}"}

    async def _ask(
        self, url: str, kind: type[T], form: Mapping[str, str] | None = None, headers: Mapping[str, str] | None = None
    ) -> T:
        headers = {"Accept": "application/json", **(headers or {})}
        try:
            async with (
                Deadline(ANSWER_S),
                Requests(ANYWHERE, connect_s=ANSWER_S, silence_s=None) as requests,  # the operator names the provider
                requests.request("POST" if form else "GET", url, headers=headers, data=form, trust=self._trust) as answer,
            ):
                if answer.status == 200:
                    return await answer.decode(kind, max_bytes=ANSWER_MAX_BYTES)
                if answer.status == 500:
                    error_body = _Refusal("HTTP 500")
                    with suppress(VeilError):  # a proxy may have put its own page there
                        error_body = await answer.decode(_Refusal, max_bytes=ANSWER_MAX_BYTES)
                elif answer.status in _REFUSING:
                    error_body = await answer.decode(_Refusal, max_bytes=ANSWER_MAX_BYTES)
                else:
                    raise _outage_error(f"HTTP {answer.status}")
        except TimeoutError as error:
            raise ProviderFailure(f"the provider does not answer at {url} in time", hint=_SEE_LOG) from error
        except VeilError as error:
            raise _outage_error(f"the provider does not answer at {url}: {error}") from error
        reason = f"{error_body.error}: {error_body.error_description}" if error_body.error_description else error_body.error
        if error_body.error in _OUTAGES:
            raise _outage_error(f"the provider fails at {url}: {reason[:200]!r}")
        if answer.status == 500:
            raise ProviderFailure(f"the provider fails at {url}: {reason[:200]!r}", hint=_SEE_LOG)
        refusal = ProviderRefusal(f"the provider refuses: {reason[:200]!r}", hint="sign in again, or ask its administrator")
        refusal.code = error_body.error
        raise refusal


def _needs_consent(addresses: _Addresses, scope: str) -> bool:
    """True if the provider may give a refresh token only after its page for consent (OpenID Connect Core 1.0, section 11).

    Entra ID, which lists no grants, needs no such page, and turns away everyone there who may not consent alone.
    """
    if "offline_access" not in addresses.scopes_supported:
        return True
    follows_standard = "refresh_token" in addresses.grant_types_supported and not addresses.cloud_instance_name
    return follows_standard and "offline_access" in scope.split()


def _outage_error(message: str) -> Unavailable:
    return RequestFailed(message, hint="try again later, or check VEIL_OIDC_ISSUER and VEIL_OIDC_AUTHORITIES on the node")


def _trust(settings: OidcSettings) -> ssl.SSLContext | None:
    try:
        return trusting(cafile=settings.authorities) if settings.authorities else None
    except OSError as error:
        raise ConfigInvalid(f"VEIL_OIDC_AUTHORITIES: {settings.authorities}: {error}", hint="name a PEM file") from error


def _secret(settings: OidcSettings) -> str:
    try:
        return settings.client_secret_file.read_text().strip() if settings.client_secret_file else ""
    except (OSError, UnicodeError) as error:
        raise ConfigInvalid(f"VEIL_OIDC_CLIENT_SECRET_FILE: {error}", hint="name a file with the secret alone") from error
