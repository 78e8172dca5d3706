"""A home node sends one backup job to the node that has the claim's data, and follows the job to its end.

It sends the claim's own repository and derived password with each order. The namespace's key stays on the home nodes.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Literal

from veil.base.types import Obj, PeerId, Random, public_name
from veil.cluster.mesh.places import member_at, node_at
from veil.cluster.mesh.ports import MeshPeers
from veil.errors import Forbidden, InvalidInput, MeshUnavailable, NotFound, Refused, Unavailable
from veil.features.backups.messages import BACKUP, BackupAnswer, BackupOrder, BackupStop
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.kubernetes.volume_claims import size_of
from veil.model.store.backups.records import BackedClaim
from veil.model.wire.claims import address_at
from veil.model.wire.codec import decode, encode
from veil.node.ports.granted import FindSecret
from veil.node.ports.store import FeatureStore
from veil.secrecy.placement.holder import DataHolder

POLL_S = 0.5
ASK_DEADLINE_S = 10.0
SILENCES_MAX = 12
"""After so many unanswered questions in a row the job counts as failed."""

Action = Literal["copy", "list", "restore"]
AccessOf = Callable[[Obj, BackedClaim], bytes]
"""Returns the address and the credentials of one claim's repository, given the namespace's Secret. Raises InvalidInput."""
HolderAt = Callable[[str, str, str], DataHolder | None]
"""Returns the node at a place if it may have a claim, given the place and the claim's namespace and name.

A *place* is how the chain names the node that has a claim's data.
"""


class BackupOrders:
    """Sends orders to the nodes that have claims.

    ``here`` answers those for this node itself, and ``name_of`` says what people call a node.
    """

    def __init__(
        self,
        store: FeatureStore,
        mesh: MeshPeers,
        random: Random,
        *,
        find_secret: FindSecret,
        access_of: AccessOf,
        holder_at: HolderAt,
        here: Callable[[PeerId, bytes], Awaitable[bytes]],
        name_of: Callable[[PeerId], str],
    ) -> None:
        self._store = store
        self._mesh = mesh
        self._random = random
        self._find_secret = find_secret
        self._access_of = access_of
        self._holder_at = holder_at
        self._serve_locally = here
        self._name_of = name_of

    def has_node(self, claim: BackedClaim) -> bool:
        """True if the claim's node is alive, and may get orders about it."""
        return (
            node_at(self._mesh, claim.place) is not None and self._holder_at(claim.place, claim.namespace, claim.name) is not None
        )

    def is_excluded(self, claim: BackedClaim) -> bool:
        """True if the claim's node is alive, and may get no orders about it."""
        return node_at(self._mesh, claim.place) is not None and not self.has_node(claim)

    def name_at(self, place: str) -> str:
        member = member_at(self._mesh, place)
        return self._name_of(member.peer) if member is not None else "a node that has left"

    def order(self, claim: BackedClaim, action: Action, *, copy: str = "", id: bytes = b"") -> BackupOrder:
        """Returns an order for the claim as it is now. Raises NotFound, InvalidInput."""
        rule = claim.rule
        secret = self._find_secret(claim.namespace, claim.rule.secret)
        if rule.problem and action == "copy":
            raise InvalidInput(rule.problem)
        if secret is None or not secret.get("spec"):
            raise NotFound(
                f"there is no Secret {rule.secret} in namespace {claim.namespace}", hint="create it: it names the repository"
            )
        stored = self._store.find(CLAIM, claim.namespace, claim.name)
        return BackupOrder(
            id=id or self._random.bytes(16),
            action=action,
            claim=address_at(claim.namespace, public_name(claim.stored), claim.address.origin),
            name=claim.name,
            access=self._access_of(secret, claim),
            size_bytes=parse_bytes(size_of(stored["spec"])) if stored and stored["spec"] else 0,
            keep=rule.keep,
            hook=rule.hook,
            hook_container=rule.hook_container,
            hook_timeout_s=rule.hook_timeout_s,
            copy=copy,
        )

    async def run(
        self,
        place: str,
        order: BackupOrder,
        report_step: Callable[[str], None] = lambda step: None,
        is_unwanted: Callable[[], bool] = lambda: False,
    ) -> BackupAnswer:
        """Has the node at ``place`` carry the order out, and returns its last answer. Raises Refused if the job failed.

        Once ``is_unwanted``, the node is asked to stop. The answer then ``is_stopped``, or else the job has gone on to its end.
        Raises Forbidden, MeshUnavailable if that node cannot be asked.
        """
        silences = 0
        name = self.name_at(place)
        may_stop = True
        while True:
            stops = may_stop and is_unwanted()
            try:
                holder = self._require_holder(place, order)
                answer = await self._ask(holder, BackupStop(id=order.id, claim=order.claim) if stops else order)
            except Unavailable as error:
                silences += 1
                if silences >= SILENCES_MAX or node_at(self._mesh, place) is None:
                    raise MeshUnavailable(f"{name} does not answer: {error.message}") from error
            else:
                silences = 0
                if answer.error:
                    raise Refused(f"{name}: {answer.error}")
                if not answer.done:
                    report_step(f"{name}: {answer.step}")
                elif stops and not answer.is_stopped:
                    may_stop = False
                else:
                    return answer
            await asyncio.sleep(POLL_S)

    def _require_holder(self, place: str, order: BackupOrder) -> DataHolder:
        member = member_at(self._mesh, place)
        if member is None or node_at(self._mesh, place) is None:
            raise MeshUnavailable("it is down")
        if (holder := self._holder_at(place, order.claim.namespace, order.name)) is None:
            raise Forbidden(
                f"{self._name_of(member.peer)} is outside the organisations that may have the claim {order.name}",
                hint=f"list its organisation again, or move the last backup to another node: `veil restore pvc/{order.name}`",
            )
        return holder

    async def _ask(self, holder: DataHolder, request: BackupOrder | BackupStop) -> BackupAnswer:
        peer = holder.peer
        payload = encode(request)
        if peer == self._mesh.peer_id:
            return decode(await self._serve_locally(peer, payload), BackupAnswer)
        return decode(await self._mesh.request(peer, BACKUP, payload, deadline_s=ASK_DEADLINE_S), BackupAnswer)
