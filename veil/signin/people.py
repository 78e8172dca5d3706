"""Begins people's sessions, and keeps asking the provider whether each still stands.

The node is the provider's client, and holds the refresh tokens. So it sees for itself whether the provider refuses or is down,
no request waits for the provider, and two commands cannot spend one refresh token twice. Until a session begins, the node keeps
nothing: the client holds the verifier, from which the challenge and the nonce follow.
"""

import asyncio
import hashlib
import logging
from base64 import urlsafe_b64encode

from msgspec.structs import replace

from veil.access.users import ApiUser
from veil.client.sign_in import PENDING, SLOW_DOWN, SignInOffer, SignInProof, SignInResult
from veil.errors import Forbidden, Unavailable
from veil.mesh.admission import Admission, Rate
from veil.signin.provider import OidcProvider, ProviderRefusal
from veil.signin.tokens import SECRET_BYTES, IssuedToken, IssuedTokens, ProviderSession
from veil.types import Clock, Random, rfc3339

log = logging.getLogger(__name__)

SESSION_S = 30 * 86400.0

UNRENEWED_S = 8 * 3600.0
"""How long a session lasts for which the provider gives no refresh token."""

CONFIRM_S = 240.0
"""After this time the node asks the provider about a session again."""

FROM_ADDRESS, FROM_ALL = Rate(60, 2.0), Rate(240, 8.0)
"""How many requests to the provider strangers can cause. A device code that waits causes one in five seconds."""

_DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code"


class People:
    """Signs people in. ``source`` is always the caller's IP address, if it has one. Raises Forbidden, Unavailable."""

    def __init__(self, provider: OidcProvider, tokens: IssuedTokens, clock: Clock, random: Random) -> None:
        self.provider = provider
        self._tokens = tokens
        self._clock = clock
        self._random = random
        self._admission = Admission(clock.monotonic_s, address=FROM_ADDRESS, total=FROM_ALL, peer=Rate(1, 1))
        self._confirming: asyncio.Task[None] | None = None

    async def offer_page(self, redirect_uri: str) -> SignInOffer:
        """Returns the provider's page, which sends the browser on to ``redirect_uri``."""
        verifier, state = self._word(), self._word()
        asked = {"redirect_uri": redirect_uri, "state": state, "nonce": _nonce(verifier), **_challenge(verifier)}
        return SignInOffer(await self.provider.page(asked), verifier, state)

    async def offer_code(self, source: str) -> SignInOffer:
        """Returns a device code."""
        self._admit(source)
        verifier = self._word()
        code = await self.provider.device_code(_challenge(verifier))  # Keycloak wants PKCE here too; others ignore it
        return SignInOffer(
            code.verification_uri_complete or code.verification_uri,
            verifier,
            device_code=code.device_code,
            user_code=code.user_code,
            interval_seconds=code.interval,
            expires_seconds=code.expires_in,
        )

    async def begin(self, proof: SignInProof, source: str, lasts_s: float = SESSION_S) -> SignInResult:
        """Returns a new session, or that the device code still waits."""
        self._admit(source)
        try:
            given = await self.provider.tokens(_grant(proof))
        except ProviderRefusal as refusal:
            if proof.device_code and refusal.code in (PENDING, SLOW_DOWN):
                return SignInResult(waiting=refusal.code)
            raise
        person, settings = await self.provider.person(given.id_token or "", is_fresh=True), self.provider.settings
        if not proof.device_code and person.nonce != _nonce(proof.verifier):
            raise Forbidden("the ID token belongs to another sign-in", hint="sign in again")
        session = ProviderSession(
            issuer=settings.issuer,
            client_id=settings.client_id,
            subject=person.subject,
            refresh_token=given.refresh_token or "",
            confirmed_s=self._clock.now_s(),
        )
        lasts_s = lasts_s if given.refresh_token else UNRENEWED_S
        token, record = await self._tokens.for_person(ApiUser(person.name, person.groups), session, lasts_s)
        return SignInResult(token, person.name, person.groups, rfc3339(record.expires_s))

    def is_own(self, session: ProviderSession) -> bool:
        """True if the session is of the provider and the client that the node has now."""
        return (session.issuer, session.client_id) == (self.provider.settings.issuer, self.provider.settings.client_id)

    async def confirm(self) -> None:
        """Reads the provider's keys, and renews the sessions that are due. An outage changes nothing."""
        try:
            await self.provider.read()
        except Unavailable as error:
            log.warning("%s; people who are signed in stay so", error.message)
            return
        for record in self._tokens.valid():
            if (session := record.session) is None or not session.refresh_token or not self.is_own(session):
                continue
            if abs(self._clock.now_s() - session.confirmed_s) >= CONFIRM_S:
                self._confirming = asyncio.create_task(self._confirm(record, session))
                await asyncio.shield(self._confirming)

    async def close(self) -> None:
        """Waits for a renewal under way: its answer has the only refresh token that the provider still accepts."""
        if self._confirming is not None:
            await asyncio.wait([self._confirming])

    async def _confirm(self, record: IssuedToken, session: ProviderSession) -> None:
        try:
            try:
                await self._renew(record, session)
            except Forbidden as refusal:
                log.info("%s has ended: %s", record.name, refusal.message)
                await self._tokens.revoke(record)
        except Unavailable as error:
            log.warning("%s is not renewed: %s", record.name, error.message)

    async def _renew(self, record: IssuedToken, session: ProviderSession) -> None:
        given = await self.provider.tokens({"grant_type": "refresh_token", "refresh_token": session.refresh_token})
        session, user = replace(session, refresh_token=given.refresh_token or session.refresh_token), record.user
        if given.id_token:
            try:
                person = await self.provider.person(given.id_token, is_fresh=True)
            except Unavailable:
                await self._tokens.update(replace(record, session=session))
                raise
            if person.subject != session.subject:
                raise Forbidden("the provider names another person", hint="sign in again")
            user = ApiUser(person.name, person.groups)
        await self._tokens.update(replace(record, user=user, session=replace(session, confirmed_s=self._clock.now_s())))

    def _admit(self, source: str) -> None:
        if source and not self._admission.admit(source):
            raise Unavailable("too many sign-ins at a time", hint="try again in a minute")

    def _word(self) -> str:
        return self._random.bytes(SECRET_BYTES).hex()


def _grant(proof: SignInProof) -> dict[str, str]:
    by_device = {"grant_type": _DEVICE_GRANT, "device_code": proof.device_code}
    by_browser = {"grant_type": "authorization_code", "code": proof.code, "redirect_uri": proof.redirect_uri}
    return {**(by_device if proof.device_code else by_browser), "code_verifier": proof.verifier}


def _challenge(verifier: str) -> dict[str, str]:
    return {"code_challenge": _hashed(verifier), "code_challenge_method": "S256"}


def _nonce(verifier: str) -> str:
    return _hashed(f"nonce {verifier}")


def _hashed(text: str) -> str:
    return urlsafe_b64encode(hashlib.sha256(text.encode()).digest()).decode().rstrip("=")
