"""Describes the people and programs of one organisation, and how a listener learns which of them is asking."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from veil.errors import Refused

AUTHENTICATED = "system:authenticated"
"""Every user is in this group."""


@dataclass(frozen=True, slots=True)
class Grant:
    """Gives a ClusterRole in one namespace, or everywhere if ``namespace`` is empty."""

    role: str
    namespace: str = ""


@dataclass(frozen=True, slots=True)
class ApiUser:
    """Names a person or a program. ``grants`` come with the credential, and count beside the bindings."""

    name: str
    groups: tuple[str, ...] = ()
    grants: tuple[Grant, ...] = ()
    creator: ApiUser | None = None
    """The person who made this program's token. The program may do only what that person may do now."""


@dataclass(frozen=True, slots=True)
class Credential:
    """Holds what a bearer token proves."""

    user: ApiUser
    is_valid: Callable[[], bool] = lambda: True
    """False once the token is revoked or has expired. Each running stream asks once a second, so it must be quick."""


class Unauthenticated(Refused):
    """A credential is not accepted, and the message says why. The API answers 401."""


class Authenticator(Protocol):
    """Turns bearer tokens of one kind into users."""

    async def authenticate(self, token: str) -> Credential | None:
        """Returns None for a token of another kind. Raises Unauthenticated, Unavailable."""
        ...
