"""Keeps the tokens that this node has issued, one file each. A file has the token's digest, and never the token."""

import asyncio
import hashlib
import logging
import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replace_file, sync_folder
from veil.base.types import Clock, Obj, Random, rfc3339
from veil.base.write_steps import note_step
from veil.client.sign_in import PROGRAM_PREFIX, SESSION_PREFIX, TokenWish
from veil.errors import InvalidInput, LimitExceeded, StorageUnavailable
from veil.secrecy.access.users import ApiUser, Grant

log = logging.getLogger(__name__)

SECRET_BYTES = 32

SUFFIX_BYTES = 5
"""Each name ends in random digits, so that a new token cannot take the name in an existing binding."""

TOKEN_DAYS_MAX = 3650
TOKENS_PER_CREATOR_MAX = 256

SESSIONS_PER_PERSON_MAX = 16
"""A further session ends the one that would expire first, so a closed browser's session goes before a kubeconfig's."""

SESSIONS_MAX = 2048

_LABEL = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")


class ProviderSession(msgspec.Struct, frozen=True, kw_only=True):
    """Holds what the node needs to ask the provider whether a person is still signed in."""

    issuer: str
    client_id: str
    subject: str
    refresh_token: str
    confirmed_s: float
    is_suspended: bool = False
    """True if the provider was up, and has neither confirmed the person nor refused for good."""

    def __repr__(self) -> str:
        return f"ProviderSession({self.subject})"


class IssuedToken(msgspec.Struct, frozen=True, kw_only=True, tag="veil.token/1"):
    """Records a token. It is a person's if it has a ``session``, and otherwise a program's."""

    name: str
    digest: str
    user: ApiUser
    created_by: str
    created_s: float
    expires_s: float
    session: ProviderSession | None = None

    @property
    def grant(self) -> Grant:
        """Returns the role of a program's token. That of a session is empty."""
        return self.user.grants[0] if self.user.grants else Grant("")

    def to_api(self) -> Obj:
        """Returns what the API lists, which has no secret."""
        return {
            "name": self.name,
            "type": "session" if self.session else "program",
            "user": self.user.name,
            "role": self.grant.role,
            "namespace": self.grant.namespace,
            "createdBy": self.created_by,
            "created": rfc3339(self.created_s),
            "expires": rfc3339(self.expires_s),
        }


class IssuedTokens:
    """Stores the tokens in ``folder``. Each change is on the disk when its method returns, or raises StorageUnavailable."""

    def __init__(self, folder: Path, clock: Clock, random: Random) -> None:
        self._folder = folder
        self._clock = clock
        self._random = random
        self._writing = asyncio.Lock()
        self.on_end: Callable[[], None] = lambda: None
        """Is called when a token's file is gone."""
        self._by_digest: dict[str, IssuedToken] = {}
        for path in presence.glob(folder, "*.json"):
            try:
                record = msgspec.json.decode(path.read_bytes(), type=IssuedToken)
                if path != self._path(record):
                    raise ValueError("it has another name")  # a copy would outlive the token's revocation
                self._by_digest[record.digest] = record
            except (OSError, ValueError, msgspec.DecodeError) as error:
                log.warning("%s cannot be read, so its token is refused: %s", path, error)

    def find(self, token: str) -> IssuedToken | None:
        """Returns the token's record, also if it has expired."""
        return self._by_digest.get(_digest(token))

    def valid(self) -> list[IssuedToken]:
        """Returns the records that have not expired, the oldest first."""
        now_s = self._clock.now_s()
        return sorted(
            (record for record in self._by_digest.values() if record.expires_s > now_s), key=lambda record: record.created_s
        )

    async def for_program(self, wish: TokenWish, creator: ApiUser | str) -> tuple[str, IssuedToken]:
        """Returns a new token and its record. The caller has checked that ``creator`` may grant it. Raises InvalidInput.

        ``creator`` is a person, or the name of the node's own token or socket, which no role limits.
        """
        person = creator if isinstance(creator, ApiUser) else None
        created_by = creator.name if isinstance(creator, ApiUser) else creator
        for word in filter(None, (wish.name, wish.namespace)):
            if not _LABEL.fullmatch(word):
                raise InvalidInput(f"{word[:80]!r} is not a name", hint="use up to 63 lower-case letters, digits and dashes")
        if not 0 < wish.expires_seconds <= TOKEN_DAYS_MAX * 86400:
            raise InvalidInput(f"a token is valid from a second to TOKEN_DAYS_MAX={TOKEN_DAYS_MAX} days", hint="for example 30d")
        async with self._writing:
            if sum(record.created_by == created_by and not record.session for record in self.valid()) >= TOKENS_PER_CREATOR_MAX:
                raise LimitExceeded(f"you have TOKENS_PER_CREATOR_MAX={TOKENS_PER_CREATOR_MAX} tokens", hint="revoke one")
            name = self._name(wish.name or "program")
            user = ApiUser(f"token:{name}", grants=(Grant(wish.role, wish.namespace),), creator=person)
            return await self._issue(name, user, created_by, wish.expires_seconds, None)

    async def for_person(self, user: ApiUser, session: ProviderSession, lasts_s: float) -> tuple[str, IssuedToken]:
        """Returns the token of a new session, and its record. Raises LimitExceeded."""
        async with self._writing:
            sessions = [record for record in self.valid() if record.session]
            own_sessions = [record for record in sessions if record.user.name == user.name]
            if len(own_sessions) >= SESSIONS_PER_PERSON_MAX:
                await self._remove(min(own_sessions, key=lambda record: record.expires_s))
            elif len(sessions) >= SESSIONS_MAX:
                raise LimitExceeded(f"this node has SESSIONS_MAX={SESSIONS_MAX} sessions", hint="sign in at another node")
            await self._follow_groups(user)
            return await self._issue(self._name("session"), user, user.name, lasts_s, session)

    async def update(self, record: IssuedToken) -> None:
        """Replaces a record, unless it was revoked meanwhile. The change holds in memory even if the disk fails."""
        async with self._writing:
            if (stored := self._by_digest.get(record.digest)) is not None and stored.expires_s == record.expires_s:
                self._by_digest[record.digest] = record
                try:
                    if record.session is not None and not record.session.is_suspended:
                        await self._follow_groups(record.user)
                finally:
                    await self._store(record, msgspec.json.encode(record))

    async def revoke(self, record: IssuedToken) -> None:
        async with self._writing:
            if record.digest in self._by_digest:
                await self._remove(record)

    async def forget_expired(self) -> None:
        for record in [record for record in self._by_digest.values() if record.expires_s <= self._clock.now_s()]:
            await self.revoke(record)

    async def _follow_groups(self, person: ApiUser) -> None:
        """Limits the tokens that ``person`` has created by the groups that the provider has just named."""
        limited = [
            msgspec.structs.replace(record, user=replace(record.user, creator=person))
            for record in self.valid()
            if record.session is None and record.created_by == person.name and record.user.creator != person
        ]
        self._by_digest |= {record.digest: record for record in limited}
        for record in limited:
            await self._store(record, msgspec.json.encode(record))

    async def _issue(
        self, name: str, user: ApiUser, creator: str, lasts_s: float, session: ProviderSession | None
    ) -> tuple[str, IssuedToken]:
        token = (SESSION_PREFIX if session else PROGRAM_PREFIX) + self._random.bytes(SECRET_BYTES).hex()
        now_s = self._clock.now_s()
        digest = _digest(token)
        record = IssuedToken(
            name=name, digest=digest, user=user, created_by=creator, created_s=now_s, expires_s=now_s + lasts_s, session=session
        )
        await self._store(record, msgspec.json.encode(record))
        self._by_digest[digest] = record
        return token, record

    async def _remove(self, record: IssuedToken) -> None:
        """Removes a token. If the disk fails, the token counts as expired, and :meth:`forget_expired` tries again."""
        self._by_digest[record.digest] = msgspec.structs.replace(record, expires_s=self._clock.now_s())
        try:
            await self._store(record, None)
        except StorageUnavailable:
            note_step(f"the token {record.name} is refused at least until this node restarts")
            raise
        del self._by_digest[record.digest]
        self.on_end()

    async def _store(self, record: IssuedToken, content: bytes | None) -> None:
        path = self._path(record)
        try:
            await (asyncio.to_thread(replace_file, path, content) if content else asyncio.to_thread(_delete, path))
        except OSError as error:
            raise StorageUnavailable(
                f"a token's file cannot be written: {error.strerror}", hint="check the node's disk"
            ) from error

    def _name(self, stem: str) -> str:
        return f"{stem}-{self._random.bytes(SUFFIX_BYTES).hex()}"

    def _path(self, record: IssuedToken) -> Path:
        return self._folder / f"{record.name}.json"


def _delete(path: Path) -> None:
    if presence.exists(path):
        path.unlink()
        sync_folder(path.parent)


def _digest(token: str) -> str:
    return hashlib.sha256(token.encode(errors="replace")).hexdigest()
