"""Lets the nodes of one organisation fetch each other's roles and bindings. A node keeps them on its disk in the same form."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.names import LONG_NAME_MAX_CHARS
from veil.model.wire.scalars import Bytes32, UInt

_Namespace = Annotated[str, Meta(max_length=63)]


class RoleRecord(Message, frozen=True, tag="veil/role-record.1"):
    """Holds the last state of one role or binding."""

    kind: Annotated[str, Meta(max_length=63)]
    name: Annotated[str, Meta(min_length=1, max_length=LONG_NAME_MAX_CHARS)]
    created: UInt
    """Unix time in milliseconds, but later than all that the writer knew of this name. The same holds for ``changed``."""
    changed: UInt
    content: bytes
    """The object as JSON; empty once it is deleted."""


class RoleScope(Message, frozen=True, tag="veil/role-scope.1"):
    """Holds the records of one namespace, or those of the whole cluster if ``namespace`` is empty."""

    namespace: _Namespace
    life: Annotated[bytes, Meta(max_length=64)]
    """Tells the namespace apart from a deleted one of its name."""
    records: tuple[RoleRecord, ...]


class RolesQuestion(Message, frozen=True, tag="veil/roles-question.1"):
    """Asks for a scope whose digest is not ``known``. With ``has_news`` the sender wants to be asked in turn."""

    known: tuple[Bytes32, ...]
    has_news: bool


class RolesAnswer(Message, frozen=True, tag="veil/roles-answer.1"):
    """Holds one such scope, if there is any. ``is_current`` is false while the sender itself is catching up."""

    scope: RoleScope | None
    is_current: bool
