"""Adds the delivery of changed ConfigMaps and Secrets to the node."""

from collections.abc import Mapping
from functools import partial

from veil.cluster.mesh.serving import CheckedHandler
from veil.model.wire.peers.updates import OBJECT_KEYS
from veil.node.homes.committee import CommitteeLink, standby_committee
from veil.node.loop import IDLE_S, Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability
from veil.node.updates.fetching import UpdateFetcher
from veil.node.updates.giving import KeyGiver
from veil.node.updates.keeper import DepositKeeper

FETCH_S = 1.0
DEPOSITS_S = 30.0
DEPOSITS_REST_S = 1.0
SWEEP_S = 60.0
KEYS_SWEEP_S = 600.0


class UpdatesCapability(Capability):
    """Gives keys to changed objects as a home node, keeps them as a committee member, and fetches them as a replica's holder."""

    def __init__(self, node: CoreParts) -> None:
        self._updated = node.replicas.updated_objects
        self._keeper = DepositKeeper(node)
        self._handlers = dict(self._keeper.handlers)
        link = CommitteeLink(node.state.mesh, partial(standby_committee, node.replicas.placement.local), self._handlers)
        self._giver = KeyGiver(node, link)
        self._fetcher = UpdateFetcher(node, link)
        self._handlers[OBJECT_KEYS] = self._giver.serve
        self._updated.patience_s = self._fetcher.patience_s

    def loops(self) -> list[Periodic]:
        deposits = self._giver.sync_deposits
        kinds = ("ConfigMap", "Secret")
        return [
            Periodic("changed objects", self._fetcher.sync, FETCH_S, idle_s=IDLE_S),
            Periodic("deposits of keys", deposits, DEPOSITS_S, rest_s=DEPOSITS_REST_S, needs_chain=True, woken_by_kinds=kinds),
            Periodic("kept keys", self._keeper.sweep, KEYS_SWEEP_S, removes=True),
            Periodic("kept objects", self._updated.sweep, SWEEP_S, needs_chain=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return self._handlers

    async def close(self) -> None:
        await self._fetcher.close()
