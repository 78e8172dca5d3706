"""These values go through the steps of a write: what the steps work with, what is asked, and what comes of it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from veil.api.access.role_writes import RoleWrites
from veil.api.extension import SECRET_KINDS, OwnManagers, WriteHooks
from veil.api.kinds import Kind
from veil.api.ports import Caller, KnownOrganisations, ObjectWriter
from veil.api.targets import Options
from veil.base.types import Clock, Obj, Random, rfc3339
from veil.model.store.objects import ObjectStore

Warnings = tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteContext:
    """Holds what all writes of one listener work with."""

    store: ObjectStore
    writer: ObjectWriter
    roles: RoleWrites
    hooks: Sequence[WriteHooks]
    managers: OwnManagers
    known_organisations: Callable[[], KnownOrganisations]
    clock: Clock
    random: Random

    def hooks_for(self, kind: Kind) -> Sequence[WriteHooks]:
        """Returns the features' hooks; none for a kind that holds secrets."""
        return () if kind.stored in SECRET_KINDS else self.hooks

    def now(self) -> str:
        return rfc3339(self.clock.now_s())


@dataclass(frozen=True, slots=True, kw_only=True)
class Write:
    """Describes one write, apart from its new object. ``live`` is the stored object, or None if there is none yet."""

    caller: Caller
    kind: Kind
    live: Obj | None
    options: Options
    by_hand: bool = False
    """True if a person or a tool replaces or patches the object, and so becomes the manager of the changed fields."""
    status_only: bool = False


@dataclass(frozen=True, slots=True)
class Written:
    """Holds the object after a write, as it is served, and what the caller should be warned of."""

    object: Obj
    created: bool = False
    warnings: Warnings = ()
