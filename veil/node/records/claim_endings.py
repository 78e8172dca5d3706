"""The acting home node ends claims: a deleted one once no program uses it, and those that a retention policy gives up."""

from collections.abc import Callable

from veil.base.types import Obj
from veil.host.agent.status import WAITING_FOR_CLAIM
from veil.model.manifest.claims import is_terminating
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.manifest.steering import DISCARDED, ENDS_WITH, origin_of
from veil.model.rollout.instance import observed_of
from veil.model.store.envelopes import envelope_of
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.wire.claims import ClaimAddress, address_at
from veil.model.wire.objects import KINDS, namespace_id
from veil.node.records.batch import CompleteView, SharedView, reconcile_each, shared_view
from veil.secrecy.objects.claims.uses import instances_using_each
from veil.secrecy.objects.claims.writer import ClaimWriter
from veil.secrecy.objects.metadata.owners import row_of

_IDLE = ("Pending", "Succeeded", "Failed")
"""No program of an Instance runs in these phases. An Instance without a reported phase may have one."""


class ClaimEndings:
    """Ends claims. ``acts`` says whether this node is in charge of a namespace."""

    def __init__(
        self,
        store: ObjectStore,
        projection: Projection,
        writer: ClaimWriter,
        *,
        acts: Callable[[str], bool],
        complete_view: CompleteView,
    ) -> None:
        self._store = store
        self._projection = projection
        self._writer = writer
        self._acts = acts
        self._complete_view = complete_view

    async def sync(self) -> None:
        """Reconciles all claims that are being deleted, or that a retention policy has marked."""
        ending = [
            claim for claim in self._store.list(KIND) if is_terminating(claim) or (origin_of(claim, ENDS_WITH) and claim["spec"])
        ]
        claims = [claim for claim in ending if self._acts(claim["metadata"]["namespace"])]
        users = dict(zip(map(id, claims), instances_using_each(claims, self._store), strict=True))
        is_complete = shared_view(self._complete_view)
        await reconcile_each(claims, lambda claim: self._reconcile(claim, users[id(claim)], is_complete), for_what="its end")

    async def _reconcile(self, claim: Obj, users: list[Obj], is_complete: SharedView) -> None:
        if self._projection.names.lacks_key(namespace_id(claim["metadata"]["namespace"])):
            return  # this node could not tell which workloads use it
        if is_terminating(claim):
            if not any(map(_has_program, users)):
                await self._writer.release(claim)
            return
        namespace = claim["metadata"]["namespace"]
        name = claim["metadata"]["name"]
        origin = origin_of(claim, ENDS_WITH)
        assert origin is not None
        owner = address_at(namespace, name, origin)
        if self._is_given_up(owner, is_used=bool(users)) is not False:
            row = row_of(claim, self._projection)
            if not await is_complete(namespace) or row != row_of(claim, self._projection):
                return
        match self._is_given_up(owner, is_used=bool(users)):
            case True:
                if not claim["status"].get(DISCARDED):
                    await self._writer.write({**claim, "status": {**claim["status"], DISCARDED: True}})
                await self._writer.delete(self._store.get(KIND, namespace, name))
            case False if claim["status"].get(DISCARDED):
                await self._writer.write({**claim, "status": {**claim["status"], DISCARDED: False}})
            case None:
                await self._writer.write({**claim, "status": {**claim["status"], ENDS_WITH: "", DISCARDED: False}})

    def _is_given_up(self, owner: ClaimAddress, *, is_used: bool) -> bool | None:
        """True if the policy of the StatefulSet deletes the claim now; None if the StatefulSet is gone and the claim stays.

        The chain decides, because the store may not show an object yet.
        """
        key = KINDS["Workload"], self._projection.names.id_of("Workload", owner.namespace, owner.owner)
        row = self._projection.object(*key)
        deleted = self._projection.deleted().get(key)
        if row is None or ((present := envelope_of(row)) is not None and present.uid != owner.uid):
            last = envelope_of(deleted) if deleted is not None else None
            return True if last is not None and last.uid == owner.uid else None
        is_removed = present is not None and present.steering.claims_end_with_replica and owner.replica >= present.replicas
        return is_removed and not is_used


def _has_program(instance: Obj) -> bool:
    return observed_of(instance).phase not in _IDLE and (instance.get("status") or {}).get("reason") != WAITING_FOR_CLAIM
