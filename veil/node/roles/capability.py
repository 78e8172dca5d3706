"""Adds roles and their bindings to the node."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from veil.api.guests import GUEST
from veil.api.sources import ApiSources
from veil.base.types import Address
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import Unavailable
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability
from veil.node.roles.organisation import OwnOrganisation
from veil.node.roles.sharing import ROLES, RoleSharing
from veil.secrecy.access.authorizer import Authorizer, RolesInEffect
from veil.secrecy.access.role_book import RoleBook
from veil.secrecy.access.roles import BINDING_KINDS, ROLE_KINDS

LOOP = "roles"
SYNC_S = 3.0


class RolesCapability(Capability):
    """Keeps the RoleBook, the roles and bindings of the node's organisation.

    A node that moves to another organisation brings no binding along.
    """

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        state = node.state
        self._node = node
        self._organisation = OwnOrganisation(
            state.projection,
            state.view.access,
            local.identity.peer_id,
            local.chain.operator,
            lambda namespace: bool(state.store.list(GUEST, namespace)),
        )
        self._opened: tuple[Address, RoleSharing] | None = None
        self._shown_book: RoleBook | None = None
        state.projection.subscribe(self._on_registry_change)

    def loops(self) -> list[Periodic]:
        kinds = (*ROLE_KINDS, *BINDING_KINDS, "Namespace")
        return [Periodic(LOOP, self._sync, SYNC_S, needs_chain=True, woken_by_kinds=kinds)]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {
            ROLES: CheckedHandler(
                lambda sender, payload: self._sharing().check(sender, payload), lambda request: self._sharing().answer(request)
            )
        }

    def extend_api(self, sources: ApiSources) -> ApiSources:
        authorizer = Authorizer(self._in_effect, self._organisation.refusal)
        return replace(
            sources,
            authorizer=authorizer,
            role_book=self._book,
            organisation=self._organisation.name,
            known_organisations=self._organisation.known_organisations,
        )

    async def _sync(self) -> None:
        self._book()
        await self._sharing().sync()

    def _book(self) -> RoleBook:
        """Returns the book, which the store shows from then on. Raises Unavailable while the organisation is uncertain."""
        if not self._node.state.follower.caught_up:
            raise Unavailable("this node is still reading the chain", hint="try again in a moment")
        if (book := self._sharing().book) is not self._shown_book:
            self._shown_book = book
            book.show()
        return book

    def _in_effect(self) -> RolesInEffect:
        sharing = self._sharing()
        return sharing.book.in_effect() if sharing.is_current else RolesInEffect(is_known=False)

    def _on_registry_change(self) -> None:
        if self._opened is not None:
            self._opened[1].book.namespaces_changed()

    def _sharing(self) -> RoleSharing:
        local = self._node.local
        state = self._node.state
        organisation = self._organisation
        if self._opened is None or self._opened[0] != organisation.id():
            book = RoleBook(
                local.settings.directory / "roles" / organisation.id(), state.store, organisation.life_of, local.clock
            )
            wake = partial(self._node.forward.wake, LOOP)
            self._opened = organisation.id(), RoleSharing(book, state.mesh, organisation.other_nodes, local.clock, wake)
        return self._opened[1]
