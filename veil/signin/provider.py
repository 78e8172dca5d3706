"""Speaks to the organisation's OpenID provider, and keeps its addresses and keys on disk for the time when it is down.

Each method tells a refusal (ProviderRefusal) from an outage (Unavailable): only a refusal signs a person out.
Source: OpenID Connect Discovery 1.0, RFC 6749 (OAuth), RFC 7636 (PKCE), RFC 8628 (device codes).
"""

import asyncio
import logging
import ssl
from base64 import b64encode
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Annotated, TypeVar
from urllib.parse import quote_plus, urlencode

import msgspec
from joserfc.jwk import Key

from veil.config import OidcSettings
from veil.deadlines import Deadline
from veil.durable import replace_file
from veil.errors import ConfigInvalid, Forbidden, RequestFailed, Unavailable, VeilError
from veil.outbound.hosts import ANYWHERE
from veil.outbound.sessions import Requests
from veil.signin.id_tokens import Person, UnknownSigner, person_in, signing_keys
from veil.types import Clock, Obj

log = logging.getLogger(__name__)

ANSWER_S = 20.0
ANSWER_MAX_BYTES = 256 << 10

READ_AGAIN_S = 10.0
"""Strangers' requests make the node read the provider's keys at most this often."""

SCOPES = ("email", "profile", "groups", "offline_access")
"""The node asks for those that the provider offers."""

_REFUSING = (400, 401, 403)
_OUTAGES = ("server_error", "temporarily_unavailable")

T = TypeVar("T")
_Https = Annotated[str, msgspec.Meta(pattern=r"^https://[!-~]+\Z")]


class ProviderRefusal(Forbidden):
    """The provider has answered, and said no. ``code`` is OAuth's word for why."""

    code = ""


class ProviderTokens(msgspec.Struct, frozen=True):
    id_token: str | None = None
    refresh_token: str | None = None


class DeviceCode(msgspec.Struct, frozen=True):
    device_code: str
    user_code: str
    verification_uri: _Https
    expires_in: int
    verification_uri_complete: _Https | None = None
    interval: int = 5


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


class _Keys(msgspec.Struct):
    keys: list[Obj]


class _Published(msgspec.Struct, tag="veil.provider/1"):
    addresses: _Addresses
    keys: list[Obj]


class OidcProvider:
    """The provider of ``settings``. ``cache`` is the file for what it publishes. Raises ConfigInvalid."""

    def __init__(self, settings: OidcSettings, cache: Path, clock: Clock) -> None:
        self.settings = settings
        self._cache = cache
        self._clock = clock
        self._trust, self._secret = _trust(settings), _secret(settings)
        self._published: _Published | None = None
        self._keys: list[Key] = []
        self._reading = asyncio.Lock()
        self._read_s = float("-inf")
        self._outage = ""
        with suppress(OSError, ValueError, msgspec.DecodeError):  # the provider has the original
            kept = msgspec.json.decode(cache.read_bytes(), type=_Published)
            if kept.addresses.issuer == settings.issuer:
                self._use(kept)

    async def read(self, *, unless_within_s: float = 0.0) -> None:
        """Reads the addresses and keys anew. Raises Unavailable, also if the try within ``unless_within_s`` failed."""
        async with self._reading:
            if self._clock.monotonic_s() - self._read_s >= unless_within_s:
                try:
                    await self._read()
                    self._outage = ""
                except VeilError as error:
                    self._outage = error.message
                self._read_s = self._clock.monotonic_s()
        if self._outage:
            raise _down(self._outage)

    async def person(self, id_token: str, *, is_fresh: bool = False) -> Person:
        """Returns the person in a token. ``is_fresh``: the provider itself has just sent it. Raises Forbidden, Unavailable."""
        with suppress(UnknownSigner):
            return person_in(id_token, self._keys, self.settings, self._clock.now_s())
        await self.read(unless_within_s=0.0 if is_fresh else READ_AGAIN_S)
        return person_in(id_token, self._keys, self.settings, self._clock.now_s())

    async def page(self, asked: Mapping[str, str]) -> str:
        """Returns the address at which a browser signs in."""
        addresses = await self._addresses()
        scope, page = self._scope(addresses), addresses.authorization_endpoint
        query = {"response_type": "code", "client_id": self.settings.client_id, "scope": scope, **asked}
        if "offline_access" in scope.split():
            query["prompt"] = "consent"  # OpenID Connect Core 1.0, section 11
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
        wanted = self.settings.scopes or [one for one in SCOPES if one in addresses.scopes_supported]
        return " ".join(dict.fromkeys(("openid", *wanted)))

    async def _addresses(self) -> _Addresses:
        if self._published is None:
            await self.read(unless_within_s=READ_AGAIN_S)
        assert self._published is not None
        return self._published.addresses

    async def _read(self) -> None:
        addresses = await self._ask(f"{self.settings.issuer.rstrip('/')}/.well-known/openid-configuration", _Addresses)
        if addresses.issuer != self.settings.issuer:
            raise _down(f"the provider calls itself {addresses.issuer!r}, and VEIL_OIDC_ISSUER is {self.settings.issuer!r}")
        published = _Published(addresses, (await self._ask(addresses.jwks_uri, _Keys)).keys)
        if published != self._published:
            self._use(published)
            try:
                await asyncio.to_thread(replace_file, self._cache, msgspec.json.encode(published))
            except OSError as error:
                log.warning("the provider's keys cannot be saved: %s", error)

    def _use(self, published: _Published) -> None:
        self._published, self._keys = published, list(signing_keys(published.keys))

    async def _post(self, url: str, form: Mapping[str, str], kind: type[T]) -> T:
        form, headers = {"client_id": self.settings.client_id, **form}, {}
        if self._secret and "client_secret_basic" in (await self._addresses()).token_endpoint_auth_methods_supported:
            login = f"{quote_plus(self.settings.client_id)}:{quote_plus(self._secret)}"
            headers["Authorization"] = f"Basic {b64encode(login.encode()).decode()}"
        elif self._secret:
            form["client_secret"] = self._secret
        return await self._ask(url, kind, form, headers)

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
                if answer.status not in _REFUSING:
                    raise _down(f"HTTP {answer.status}")
                said = await answer.decode(_Refusal, max_bytes=ANSWER_MAX_BYTES)
        except (VeilError, TimeoutError) as error:
            raise _down(f"the provider does not answer at {url}: {str(error) or 'no answer in time'}") from error
        why = f"{said.error}: {said.error_description}" if said.error_description else said.error
        if said.error in _OUTAGES:
            raise _down(f"the provider fails at {url}: {why[:200]!r}")
        refusal = ProviderRefusal(f"the provider refuses: {why[:200]!r}", hint="sign in again, or ask its administrator")
        refusal.code = said.error
        raise refusal


def _down(message: str) -> Unavailable:
    return RequestFailed(message, hint="try again later, or check VEIL_OIDC_ISSUER and VEIL_OIDC_AUTHORITIES on the node")


def _trust(settings: OidcSettings) -> ssl.SSLContext | None:
    try:
        return ssl.create_default_context(cafile=settings.authorities) if settings.authorities else None
    except OSError as error:
        raise ConfigInvalid(f"VEIL_OIDC_AUTHORITIES: {settings.authorities}: {error}", hint="name a PEM file") from error


def _secret(settings: OidcSettings) -> str:
    try:
        return settings.client_secret_file.read_text().strip() if settings.client_secret_file else ""
    except (OSError, UnicodeError) as error:
        raise ConfigInvalid(f"VEIL_OIDC_CLIENT_SECRET_FILE: {error}", hint="name a file with the secret alone") from error
