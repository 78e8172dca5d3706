"""Begins people's sessions, and keeps asking the provider whether each is still valid.

The node is the provider's client, and holds the refresh tokens. So it sees for itself whether the provider refuses or is down,
no request waits for the provider, and two commands cannot spend one refresh token twice. Until a session begins, the node keeps
nothing: the client holds the verifier, from which the challenge and the nonce follow.
"""

import asyncio
import hashlib
import logging
from base64 import urlsafe_b64encode
from collections import deque

from veil.api.signin.provider import OidcProvider, ProviderRefusal
from veil.api.signin.renewals import SessionRenewals
from veil.api.signin.tokens import SECRET_BYTES, IssuedTokens, ProviderSession
from veil.base.types import Clock, Random, rfc3339
from veil.client.sign_in import PENDING, SLOW_DOWN, SignInOffer, SignInProof, SignInResult
from veil.cluster.mesh.admission import Admission, Rate
from veil.errors import Forbidden, Unavailable
from veil.secrecy.access.users import ApiUser

log = logging.getLogger(__name__)

SESSION_S = 30 * 86400.0

UNRENEWED_S = 8 * 3600.0
"""How long a session lasts for which the provider gives no refresh token."""

CONFIRM_S = 200.0
"""After this time the node asks about a session again. The promised five minutes also cover the loop's pause and the answer."""

RENEWALS_AT_ONCE = 16
"""A full node renews all its sessions in 40 s if the provider takes 0.3 s for each."""

FROM_ADDRESS = Rate(60, 2.0)
FROM_ALL = Rate(240, 8.0)
"""How many requests to the provider strangers can cause. A device code that waits causes one in five seconds."""

_UNLISTED_GROUPS = (
    "the account has too many groups for an ID token, so none of them counts: "
    "have the provider send only the groups that are assigned to this application"
)
_UNRENEWED = (
    "the provider gave no refresh token, so the session lasts eight hours, also if the account is disabled: "
    "allow the client refresh tokens, or set VEIL_OIDC_PROMPT=consent on the node"
)

_DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code"


class People:
    """Signs people in. ``source`` is always the caller's IP address, if it has one. Raises Forbidden, Unavailable."""

    def __init__(self, provider: OidcProvider, tokens: IssuedTokens, clock: Clock, random: Random) -> None:
        self.provider = provider
        self._tokens = tokens
        self._clock = clock
        self._random = random
        self._admission = Admission(clock.monotonic_s, address=FROM_ADDRESS, total=FROM_ALL, peer=Rate(1, 1))
        self.renewals = SessionRenewals(provider, tokens, clock)

    async def offer_page(self, redirect_uri: str) -> SignInOffer:
        """Returns the provider's page, which sends the browser on to ``redirect_uri``."""
        verifier = self._random_secret()
        state = self._random_secret()
        parameters = {"redirect_uri": redirect_uri, "state": state, "nonce": _nonce(verifier), **_challenge(verifier)}
        return SignInOffer(await self.provider.page(parameters), verifier, state)

    async def offer_code(self, source: str) -> SignInOffer:
        """Returns a device code."""
        self._admit(source)
        verifier = self._random_secret()
        code = await self.provider.device_code(_challenge(verifier))  # Keycloak wants PKCE here too; others ignore it
        return SignInOffer(
            code.page,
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
            provider_tokens = await self.provider.tokens(_grant(proof))
        except ProviderRefusal as refusal:
            if proof.device_code and refusal.code in (PENDING, SLOW_DOWN):
                return SignInResult(waiting=refusal.code)
            raise
        person = await self.provider.person(provider_tokens.id_token or "", is_fresh=True)
        settings = self.provider.settings
        if not proof.device_code and person.nonce != _nonce(proof.verifier):
            raise Forbidden("the ID token belongs to another sign-in", hint="sign in again")
        session = ProviderSession(
            issuer=settings.issuer,
            client_id=settings.client_id,
            subject=person.subject,
            refresh_token=provider_tokens.refresh_token or "",
            confirmed_s=self._clock.now_s(),
        )
        lasts_s = lasts_s if provider_tokens.refresh_token else UNRENEWED_S
        earlier_sessions = self.renewals.sessions(person.subject)
        token, record = await self._tokens.for_person(ApiUser(person.name, person.groups), session, lasts_s)
        if earlier_sessions:  # an earlier session whose token this sign-in displaced needs the new one before a sign-out drops it
            await self.renewals.renew(earlier_sessions[0])
        warnings = []
        if person.has_unlisted_groups:
            warnings.append(_UNLISTED_GROUPS)
        if not provider_tokens.refresh_token:
            warnings.append(_UNRENEWED)
        for warning in warnings:
            log.warning("%s of %s: %s", record.name, person.name, warning)
        return SignInResult(token, person.name, person.groups, rfc3339(record.expires_s), warnings=tuple(warnings))

    async def confirm(self) -> None:
        """Reads the provider's keys, and renews the sessions that are due. An outage changes nothing."""
        try:
            await self.provider.read()
        except Unavailable as error:
            log.warning("%s; people who are signed in stay so", error.message)
            return
        now_s = self._clock.now_s()
        due: deque[ProviderSession] = deque()
        for session in self.renewals.sessions():
            if session.is_suspended or abs(now_s - session.confirmed_s) >= CONFIRM_S:
                due.append(session)

        async def renew_due() -> None:
            while due:
                await self.renewals.renew(due.popleft())

        await asyncio.gather(*(renew_due() for _ in range(RENEWALS_AT_ONCE)))

    def _admit(self, source: str) -> None:
        if source and not self._admission.admit(source):
            raise Unavailable("too many sign-ins at a time", hint="try again in a minute")

    def _random_secret(self) -> str:
        return self._random.bytes(SECRET_BYTES).hex()


def _grant(proof: SignInProof) -> dict[str, str]:
    by_device = {"grant_type": _DEVICE_GRANT, "device_code": proof.device_code}
    by_browser = {"grant_type": "authorization_code", "code": proof.code, "redirect_uri": proof.redirect_uri}
    return {**(by_device if proof.device_code else by_browser), "code_verifier": proof.verifier}


def _challenge(verifier: str) -> dict[str, str]:
    return {"code_challenge": _sha256_base64url(verifier), "code_challenge_method": "S256"}


def _nonce(verifier: str) -> str:
    return _sha256_base64url(f"nonce {verifier}")


def _sha256_base64url(text: str) -> str:
    return urlsafe_b64encode(hashlib.sha256(text.encode()).digest()).decode().rstrip("=")
