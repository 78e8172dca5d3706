"""Asks the provider whether a session is still valid, and stores the answer.

Dex keeps one refresh token for each person and client, so a new sign-in displaces the token of the person's earlier sessions.
Those then share the newest session's token. No other refusal is repaired in this way: a stolen session that the provider has
revoked must not come back with its victim's next sign-in.
"""

import asyncio
import logging
from weakref import WeakValueDictionary

from msgspec.structs import replace

from veil.api.signin.provider import OidcProvider, ProviderFailure, ProviderRefusal
from veil.api.signin.tokens import IssuedToken, IssuedTokens, ProviderSession
from veil.base.concurrency.task_set import TaskSet
from veil.base.types import Clock
from veil.errors import Forbidden, Unavailable
from veil.secrecy.access.users import ApiUser

log = logging.getLogger(__name__)

_DISPLACED = "invalid_request"
"""Dex refuses a displaced token with this code. The standard's code for a revoked one is ``invalid_grant``."""


class SessionRenewals:
    """Renews one session of a person at a time, because a refresh token works once."""

    def __init__(self, provider: OidcProvider, tokens: IssuedTokens, clock: Clock) -> None:
        self._provider = provider
        self._tokens = tokens
        self._clock = clock
        self._turns: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._tasks = TaskSet(on_error=lambda _: None)  # the caller gets it

    def sessions(self, subject: str | None = None) -> list[ProviderSession]:
        """Returns the sessions that can be renewed, of one person or of all. The newest is first, and shared ones count once."""
        renewable = []
        for record in reversed(self._tokens.valid()):
            session = record.session
            if session and subject in (None, session.subject) and session.refresh_token and self.is_own(session):
                renewable.append(session)
        return list(dict.fromkeys(renewable))

    def is_own(self, session: ProviderSession) -> bool:
        """True if the session is of the provider and the client that the node has now."""
        return (session.issuer, session.client_id) == (self._provider.settings.issuer, self._provider.settings.client_id)

    async def renew(self, session: ProviderSession) -> None:
        """Confirms, suspends or ends the session. An outage changes nothing. The renewal outlasts a cancelled caller."""
        task = self._tasks.start(self._renew_in_turn(session))
        await asyncio.shield(task)

    async def close(self) -> None:
        """Waits for the renewals under way: their answers have the only refresh tokens that the provider still accepts."""
        await self._tasks.wait()

    async def _renew_in_turn(self, session: ProviderSession) -> None:
        async with self._turns.setdefault(session.subject, asyncio.Lock()):
            if not (records := self._records(session)):
                return  # it was renewed or ended meanwhile
            try:
                await self._renew(session)
            except Unavailable as error:
                log.warning("%s is not renewed: %s", records[0].name, error.message)

    async def _renew(self, session: ProviderSession) -> None:
        try:
            await self._trade_token(session)
        except ProviderFailure:
            await self._store(session, replace(session, is_suspended=True))
            raise
        except Forbidden as refusal:
            is_displaced = isinstance(refusal, ProviderRefusal) and refusal.code == _DISPLACED
            newest = next(iter(self.sessions(session.subject)), session)
            if is_displaced and newest != session and not newest.is_suspended:
                await self._store(session, newest, self._records(newest)[0].user)
            elif is_displaced and not session.is_suspended:  # the sign-in that displaced it may be on its way to this node
                await self._store(session, replace(session, is_suspended=True))
            else:
                records = self._records(session)
                log.info("%s has ended: %s", ", ".join(record.name for record in records), refusal.message)
                await asyncio.gather(*map(self._tokens.revoke, records))

    async def _trade_token(self, session: ProviderSession) -> None:
        provider_tokens = await self._provider.tokens({"grant_type": "refresh_token", "refresh_token": session.refresh_token})
        renewed_session = replace(session, refresh_token=provider_tokens.refresh_token or session.refresh_token)
        user = None
        if provider_tokens.id_token:
            try:
                person = await self._provider.person(provider_tokens.id_token, is_fresh=True)
            except Unavailable:
                await self._store(session, renewed_session)
                raise
            if person.subject != session.subject:
                raise Forbidden("the provider names another person", hint="sign in again")
            user = ApiUser(person.name, person.groups)
        await self._store(session, replace(renewed_session, confirmed_s=self._clock.now_s(), is_suspended=False), user)

    def _records(self, session: ProviderSession) -> list[IssuedToken]:
        """Returns the records that share the session. The newest is first, so after a crash the others find its token."""
        return [record for record in reversed(self._tokens.valid()) if record.session == session]

    async def _store(self, before: ProviderSession, after: ProviderSession, user: ApiUser | None = None) -> None:
        """Changes every record of the session, also if the disk fails for the first."""
        updated_records = [replace(record, session=after, user=user or record.user) for record in self._records(before)]
        await asyncio.gather(*map(self._tokens.update, updated_records))
