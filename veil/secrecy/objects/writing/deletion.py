"""Deletes an object from the chain, and removes the finalizer for which a deletion waits."""

import logging
from dataclasses import dataclass

from veil.base.types import Generation, Obj, metadata_of
from veil.cluster.chain.ports import Objects, Registry
from veil.errors import NotFound
from veil.model.manifest.finalizers.by_kind import FINALIZER_BIT
from veil.model.store.names import object_of
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import KINDS
from veil.secrecy.objects.announcing import Announcing
from veil.secrecy.objects.demands import Demands
from veil.secrecy.objects.names.errors import names_in_errors
from veil.secrecy.objects.outcomes import ReadBack, before_sending, while_sending
from veil.secrecy.objects.writing.current import full_name, is_past, require_generation
from veil.secrecy.objects.writing.steering import SteeringWriter

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectDeletion:
    """Deletes in ``objects``. Only ``chain`` removes finalizers."""

    chain: Registry
    objects: Objects
    projection: Projection
    steering: SteeringWriter
    demands: Demands
    announcing: Announcing
    read_back: ReadBack

    async def delete(self, obj: Obj, *, waits: bool) -> bool:
        """Deletes an object, see :class:`veil.api.ports.ObjectWriter`. A workload's demands go with it.

        With ``waits`` the object first gets a finalizer, and so stays until :meth:`release`. Raises Conflict if ``obj`` names
        another generation than the chain has: the caller has judged an object that is not there.
        """
        metadata = metadata_of(obj)
        kind = KINDS[obj["kind"]]
        row_id = object_of(obj)
        name = metadata["name"]
        namespace = metadata.get("namespace", "")
        row = self.projection.object(kind, row_id)
        if row is None:
            raise NotFound(f"{obj['kind']} {full_name(namespace, name)} is not on the chain", hint="it was deleted meanwhile")
        if row.deleting:
            return False
        subject = f"{obj['kind']} {full_name(namespace, name)}"
        require_generation(subject, row.generation, metadata.get("generation", row.generation))
        if await self.steering.defer(obj, "") is not None:
            return False
        self.announcing.announce_write(row_id)
        generation = await self._give_finalizer(row, subject, namespace, name) if waits else row.generation
        with names_in_errors(namespace, name, row.object_id), while_sending(subject, "deleted"):
            if obj["kind"] == "Workload":
                await self.demands.delete_with(row, generation)
            else:
                await self.objects.delete_object(kind, row_id, generation)
        await self.read_back.wait(
            f"{subject} is deleted on the chain", lambda: is_past(self.projection, kind, row_id, generation)
        )
        log.info("deleted %s", subject)
        remaining = self.projection.object(kind, row_id)
        return remaining is None or not remaining.deleting

    async def _give_finalizer(self, row: ObjectRow, subject: str, namespace: str, name: str) -> Generation:
        """Prepares a deletion. Users do not see this finalizer before the deletion, so it is no step of the write."""
        key = row.kind, row.object_id
        with names_in_errors(namespace, name, row.object_id), before_sending(subject, "deleted"):
            generation = await self.objects.apply_object(*key, row.generation, row.envelope, finalizers=FINALIZER_BIT)
            await self.read_back.wait("it has its finalizer", lambda: self.projection.object(*key) != row)
        return generation

    async def release(self, obj: Obj) -> None:
        """Removes the finalizer of an object that is being deleted, see :class:`veil.api.ports.ObjectWriter`."""
        kind = KINDS[obj["kind"]]
        row_id = object_of(obj)
        row = self.projection.object(kind, row_id)
        if row is None or not row.deleting:
            return
        subject = f"{obj['kind']} {full_name(obj['metadata'].get('namespace', ''), obj['metadata']['name'])}"
        with while_sending(subject, "released"):
            await self.chain.remove_finalizer(kind, row_id, FINALIZER_BIT)
        await self.read_back.wait(f"{subject} is released on the chain", lambda: self.projection.object(kind, row_id) != row)
