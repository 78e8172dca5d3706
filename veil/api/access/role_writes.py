"""Judges and keeps what users write of Roles, RoleBindings and their cluster forms.

Only what is in the organisation's :class:`RoleBook` has an effect. A stored object that is not in it stays out when it is
changed: a chart's upgrade changes labels, and must not turn a binding on that the operator accepted as having no effect.
"""

import uuid
from collections.abc import Callable
from dataclasses import dataclass, field

from veil.api.ports import Caller
from veil.base.types import Clock, Obj, Random, rfc3339
from veil.errors import FieldError, Forbidden, ManifestInvalid
from veil.model.store.objects import ObjectStore
from veil.model.wire.names import LONG_NAME_MAX_CHARS
from veil.secrecy.access.authorizer import Authorizer
from veil.secrecy.access.role_book import RoleBook, marked
from veil.secrecy.access.roles import ROLE_KINDS, RoleKey, binding_in, rules_in

WITHOUT_EFFECT = "it was stored while roles had no effect, and still has none: delete it and create it again to make it count"
NO_ACCOUNTS = "bindings for ServiceAccounts have no effect here: containers get no token for an API"
NO_AGGREGATION = "aggregationRule has no effect here: list the rules in the role"


@dataclass(frozen=True, slots=True, kw_only=True)
class RoleWrites:
    """Writes into the book that ``book`` returns. An API without one only stores the objects."""

    book: Callable[[], RoleBook | None] = lambda: None
    authorizer: Authorizer = field(default_factory=Authorizer)
    store: ObjectStore
    clock: Clock
    random: Random

    def check(self, caller: Caller, obj: Obj) -> tuple[str, ...]:
        """Returns the warnings for a write. Raises ManifestInvalid, NotFound, and Forbidden for more than the caller has."""
        key = RoleKey.of(obj)
        _check_key(key)
        check_changeable(key)
        if self._book_for(key) is None:
            return (WITHOUT_EFFECT,)
        if key.kind in ROLE_KINDS:
            self.authorizer.check_role(caller.user, key, rules_in(obj))
            return (NO_AGGREGATION,) if obj.get("aggregationRule") else ()
        binding = binding_in(obj)
        self.authorizer.check_binding(caller.user, binding.role, binding.namespace)
        if not binding.users and not binding.groups:
            return (NO_ACCOUNTS,) if obj.get("subjects") else ()
        is_dormant = self._book_for(binding.role) is None and not binding.role.is_built_in
        return (f"the {binding.role.kind} {binding.role.name}: {WITHOUT_EFFECT}",) if is_dormant else ()

    def put(self, obj: Obj) -> Obj:
        """Returns the object as it is stored. Raises what :meth:`RoleBook.write` raises."""
        key = RoleKey.of(obj)
        if (book := self._book_for(key)) is None:
            return self.store.put(marked(obj, in_effect=False))
        new = {"uid": str(uuid.UUID(bytes=self.random.bytes(16), version=4)), "creationTimestamp": rfc3339(self.clock.now_s())}
        book.write(key, {**obj, "metadata": new | obj["metadata"]})
        return self.store.get(*key)

    def delete(self, obj: Obj) -> None:
        """Ends the object's effect. Raises StorageUnavailable."""
        if (book := self._book_for(key := RoleKey.of(obj))) is not None:
            book.write(key, None)

    def _book_for(self, key: RoleKey) -> RoleBook | None:
        book = self.book()
        return book if book is not None and (book.has(key) or self.store.find(*key) is None) else None


def check_changeable(key: RoleKey) -> None:
    """Raises Forbidden for a built-in role."""
    if key.is_built_in:
        raise Forbidden(f"the ClusterRole {key.name} is built in", hint="create a role with another name, and bind both")


def _check_key(key: RoleKey) -> None:
    name = key.name
    if (
        not isinstance(name, str)
        or len(name) > LONG_NAME_MAX_CHARS
        or not name.isprintable()
        or {*name} & {*"/%"}
        or name in ".."
    ):
        message = f"must have at most {LONG_NAME_MAX_CHARS} printable characters, no / or %, and more than dots"
        raise ManifestInvalid([FieldError("metadata.name", message)])
