"""Joins a node's tokens and its provider, and turns a bearer token into a user."""

from pathlib import Path
from typing import TYPE_CHECKING

from veil.api.signin.tokens import IssuedTokens
from veil.base.settings.groups import OidcSettings
from veil.base.types import Clock, Random, rfc3339
from veil.client.sign_in import PROGRAM_PREFIX, SESSION_PREFIX
from veil.errors import Forbidden, NotFound, Unavailable, VeilError
from veil.secrecy.access.users import ApiUser, Credential, Unauthenticated

if TYPE_CHECKING:
    from veil.api.signin.people import People

UPKEEP_S = 60.0

OUTAGE_DAYS_MAX = 7
"""A session that the provider has not confirmed for this long is unusable until the provider confirms it."""


class SignIns:
    """Implements :class:`veil.secrecy.access.users.Authenticator`. ``directory`` is the API's. Raises ConfigInvalid."""

    def __init__(self, settings: OidcSettings, directory: Path, clock: Clock, random: Random) -> None:
        self.directory = directory
        self.has_provider = bool(settings.issuer)
        self.tokens = IssuedTokens(directory / "tokens", clock, random)
        self._clock = clock
        self._people: People | None = None
        if self.has_provider:
            from veil.api.signin import people, provider  # a node without a provider does not load their libraries

            self._people = people.People(
                provider.OidcProvider(settings, directory / "provider.json", clock), self.tokens, clock, random
            )

    def people(self) -> People:
        """Returns what signs people in. Raises NotFound without a provider."""
        if self._people is None:
            raise NotFound("this node has no provider to sign in with", hint="its operator has to set VEIL_OIDC_ISSUER")
        return self._people

    async def authenticate(self, token: str) -> Credential | None:
        """Accepts the tokens that this node has issued, and the provider's ID tokens."""
        if token.startswith((SESSION_PREFIX, PROGRAM_PREFIX)):
            return self.credential(token)
        if self._people is None or token.count(".") != 2:
            return None
        try:
            person = await self._people.provider.person(token)
        except Forbidden as error:
            raise Unauthenticated(error.message, hint=error.hint) from error
        return Credential(ApiUser(person.name, person.groups), lambda: self._clock.now_s() < person.expires_s)

    def credential(self, token: str) -> Credential:
        """Returns what an issued token proves, until it ends or its user loses a group. Raises Unauthenticated, Unavailable."""
        user = self._user(token)

        def is_valid() -> bool:
            try:
                current_user = self._user(token)
            except VeilError:
                return False
            is_same = (current_user.name, current_user.creator) == (user.name, user.creator)
            return is_same and set(current_user.groups) >= set(user.groups)

        return Credential(user, is_valid)

    async def sign_out(self, token: str) -> str:
        """Ends a person's session, and returns the person's name; empty if ``token`` is not a session's."""
        if (record := self.tokens.find(token)) is None or record.session is None:
            return ""
        await self.tokens.revoke(record)
        return record.user.name

    async def keep_up(self) -> None:
        """Renews sessions and forgets what has expired. The node calls it every UPKEEP_S."""
        if self._people is not None:
            await self._people.confirm()
        await self.tokens.forget_expired()

    async def close(self) -> None:
        if self._people is not None:
            await self._people.renewals.close()

    def _user(self, token: str) -> ApiUser:
        is_session = token.startswith(SESSION_PREFIX)
        if is_session:
            noun = "session"
            hint = "run `veil login`"
        else:
            noun = "token"
            hint = "`veil token create` makes a new one"
        record = self.tokens.find(token)
        now_s = self._clock.now_s()
        if record is None:
            raise Unauthenticated(f"the {noun} has expired, was revoked, or is another node's", hint=hint)
        if record.expires_s <= now_s:
            raise Unauthenticated(f"the {noun} expired at {rfc3339(record.expires_s)}", hint=hint)
        if record.session is not None:
            if self._people is None or not self._people.renewals.is_own(record.session):
                raise Unauthenticated("the node's provider has changed", hint=hint)
            if record.session.is_suspended:
                raise Unavailable(
                    "the provider does not confirm your session",
                    hint="run `veil login`, or ask its administrator about your account; the node asks again every minute",
                )
            if now_s - record.session.confirmed_s > OUTAGE_DAYS_MAX * 86400:
                raise Unavailable(
                    f"the provider has not confirmed your session for OUTAGE_DAYS_MAX={OUTAGE_DAYS_MAX} days",
                    hint="it goes on when the node reaches the provider again",
                )
        return record.user
