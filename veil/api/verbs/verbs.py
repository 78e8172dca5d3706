"""The routes call the six verbs here. A change begins again from the stored object if another write overtakes it."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext
from functools import partial

from veil.api.access.role_writes import RoleWrites
from veil.api.extension import ApiExtension
from veil.api.ports import Caller, KnownOrganisations, ObjectWriter
from veil.api.targets import Options, RequestTarget
from veil.api.verbs import creating, deleting, listing, patching, reading, replacing
from veil.api.verbs.context import WriteContext, Written
from veil.base.types import Clock, Obj, Random
from veil.base.write_steps import whole_write
from veil.client.requests import JSON_PATCH
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.overtaking import retry_if_overtaken


class Verbs:
    """Carries out the verbs of one node's API, for every kind and caller."""

    def __init__(
        self,
        store: ObjectStore,
        writer: ObjectWriter,
        clock: Clock,
        random: Random,
        extensions: Sequence[ApiExtension],
        roles: RoleWrites | None = None,
        *,
        known_organisations: Callable[[], KnownOrganisations] = KnownOrganisations,
    ) -> None:
        self._store = store
        self._context = WriteContext(
            store=store,
            writer=writer,
            roles=roles or RoleWrites(store=store, clock=clock, random=random),
            hooks=[extension.writes for extension in extensions],
            managers={name: drop for extension in extensions for name, drop in extension.managers.items()},
            known_organisations=known_organisations,
            clock=clock,
            random=random,
        )

    def read(self, caller: Caller, target: RequestTarget) -> Obj:
        """Returns one object as ``caller`` sees it. Raises NotFound."""
        return reading.read(self._store, caller, target)

    def select(self, caller: Caller, target: RequestTarget, query: Mapping[str, str]) -> list[Obj]:
        """Returns the objects of a collection that the query's selectors match. Raises InvalidInput."""
        return listing.select(self._store, caller, target, query)

    async def create(self, caller: Caller, target: RequestTarget, body: Obj, options: Options) -> Written:
        """Creates the object. Raises AlreadyExists besides what every write raises."""
        return await creating.create(self._context, caller, target, body, options)

    async def update(self, caller: Caller, target: RequestTarget, body: Obj, options: Options) -> Written:
        """Replaces the object; with a status subresource only its status."""
        return await retry_if_overtaken(partial(replacing.update, self._context, caller, target, body, options))

    async def patch(self, caller: Caller, target: RequestTarget, form: str, change: object, options: Options) -> Written:
        """Changes the object by a patch of media type ``form``; a server-side apply creates it when it is missing."""

        async def try_once() -> Written:
            with whole_write() if form == JSON_PATCH else nullcontext():  # a second try would append or remove an item twice
                return await patching.patch(self._context, caller, target, form, change, options)

        return await retry_if_overtaken(try_once)

    async def delete(self, caller: Caller, target: RequestTarget, options: Options, preconditions: Mapping[str, str]) -> Obj:
        """Deletes the object, and returns it as it was. An object with finalizers stays until they are gone."""
        return await retry_if_overtaken(partial(deleting.delete, self._context, caller, target, options, preconditions))
