"""Adds further home nodes, and the *standby names*: service names that the committee serves while all home nodes are off."""

from collections.abc import Mapping
from functools import partial

from veil.base.types import Clock, NamespaceId
from veil.cluster.mesh.serving import CheckedHandler
from veil.model.wire.objects import namespace_id
from veil.node.homes.committee import CommitteeLink, standby_committee
from veil.node.homes.deposits import NameDeposits
from veil.node.homes.further import FurtherHomes
from veil.node.homes.keeper import NamesKeeper
from veil.node.homes.keys import HomeKeys
from veil.node.homes.standby import ask_committee
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.forward_references import Duty
from veil.node.peers.services import PERIOD_S
from veil.node.ports.capability import Capability

SYNC_S = 10.0
LISTENING_S = 2.0
SWEEP_S = 600.0
LISTEN_MAX_S = 120.0
"""After this time a node without its chain or its keys answers from what it knows, so that tickets do not run out."""


class StartListening:
    """Keeps a home node that has just started from listing replicas for other nodes until all holders could report.

    The holders may have changed while it was off. They report every ``renew_s``.
    """

    def __init__(self, clock: Clock, renew_s: float) -> None:
        self._clock = clock
        self._renew_s = renew_s
        self._until_s = clock.monotonic_s() + LISTEN_MAX_S

    def must_wait(self, *, can_admit: bool) -> bool:
        """True while the node has to wait. ``can_admit``: its gate can check a new holder now."""
        now_s = self._clock.monotonic_s()
        if can_admit:
            self._until_s = min(self._until_s, now_s + self._renew_s)
        return now_s < self._until_s


class HomesCapability(Capability):
    """Keeps a namespace's service names available: as its home node, as a committee member, and as a holder of its replicas."""

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        state = node.state
        placement = node.replicas.placement
        directory = node.local.settings.directory
        self._node = node
        self._listening = StartListening(local.clock, placement.local.settings.renew_s)
        self._further = FurtherHomes(local.chain, state.mesh, state.store, state.view.access, state.acting.acts)
        self._keys = HomeKeys(directory, local.identity, state.projection, state.contents, node.protocols.viewing.keys_of_homes)
        self._keeper = NamesKeeper(directory, state.mesh, state.projection, local.clock, placement.admit)
        link = CommitteeLink(state.mesh, partial(standby_committee, placement.local), self._keeper.handlers)
        self._deposits = NameDeposits(link, local.clock, self._names)
        node.routing.service_directory.ask_committee = partial(ask_committee, link, placement.records_of)

    def loops(self) -> list[Periodic]:
        return [
            Periodic("listening for holders", self._listen, LISTENING_S),
            Periodic("further homes", self._further.sync, SYNC_S, needs_chain=True),
            Periodic("home keys", self._complete_keys, SYNC_S, needs_chain=True),
            Periodic("deposits of names", self._deposits.sync, PERIOD_S, needs_chain=True),
            Periodic("kept names", self._keeper.sweep, SWEEP_S, removes=True),
            Periodic("unused home keys", self._keys.sweep, SWEEP_S, removes=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return self._keeper.handlers

    async def _listen(self) -> None:
        can_admit = self._node.state.follower.caught_up and self._node.replicas.placement.local.epoch is not None
        self._node.routing.service_directory.is_listening = self._listening.must_wait(can_admit=can_admit)

    async def _complete_keys(self) -> None:
        before = self._node.state.contents.lendings
        await self._keys.sync()
        if self._node.state.contents.lendings != before:
            self._node.forward.wake(Duty.OBJECTS)

    def _names(self) -> dict[NamespaceId, bytes]:
        state = self._node.state
        directory = self._node.routing.service_directory
        if directory.is_listening:
            return {}
        namespaces = map(namespace_id, filter(state.acting.acts, state.store.namespaces("Workload")))
        return {namespace: directory.standby_names(namespace) for namespace in namespaces}
