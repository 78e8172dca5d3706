"""Changes only an object's notes or its mark of deletion. That needs no key epoch, and opens no spec.

The order is that of every write: the contents are on another member before the chain names them.
"""

from dataclasses import dataclass

from msgspec import structs

from veil.base.types import Generation, Obj
from veil.cluster.chain.ports import Objects, Registry
from veil.cluster.mesh.ports import Mesh
from veil.model.manifest.finalizers.by_kind import SPEC_FINALIZERS
from veil.model.store.envelopes import envelope_of
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.secrecy.objects.announcing import Announcing
from veil.secrecy.objects.assemble import with_metadata
from veil.secrecy.objects.contents import fetch_annex
from veil.secrecy.objects.copies import Copies
from veil.secrecy.objects.metadata.notes import ObjectNotes, notes_of
from veil.secrecy.objects.metadata.owners import row_of
from veil.secrecy.objects.metadata.sharing import NotedEnvelope, Sharing, with_steering
from veil.secrecy.objects.names.errors import names_in_errors
from veil.secrecy.objects.outcomes import ReadBack, before_sending, while_sending
from veil.secrecy.objects.writing.current import identifying_parts, is_past, read_current, subject_of
from veil.secrecy.objects.writing.encoding import ObjectEncoder
from veil.secrecy.objects.writing.readers import ObjectReaders


@dataclass(frozen=True, slots=True, kw_only=True)
class SteeringWriter:
    """Writes to ``objects``, and stores the result without waiting for the reader."""

    chain: Registry
    objects: Objects
    mesh: Mesh
    projection: Projection
    store: ObjectStore
    readers: ObjectReaders
    sharing: Sharing
    encoder: ObjectEncoder
    copies: Copies
    announcing: Announcing
    read_back: ReadBack

    async def annotate(self, live: Obj, notes: ObjectNotes, *, insists: bool = False) -> Obj:
        """Anchors new notes alone, see :class:`veil.api.ports.ObjectWriter`."""
        current = read_current(self.projection, identifying_parts(live), live)
        before = current.envelope
        if current.row is None or before is None or current.row.deleting:
            return live
        noted = await self.sharing.attach_notes(before, notes, live, self.readers.of_notes(before, live["spec"]), insists=insists)
        return await self.write(live, noted, insists=insists)

    async def defer(self, obj: Obj, cascade: str, grace_s: int | None = None) -> Obj | None:
        """Marks an object as deleted if it has to wait, see :class:`veil.api.ports.ObjectWriter`."""
        row = row_of(obj, self.projection)
        before = envelope_of(row) if row is not None and not row.deleting else None
        marked_envelope = self.sharing.mark_deleted(before, obj, cascade, grace_s) if before is not None else None
        return None if marked_envelope is None else await self.write(obj, NotedEnvelope(marked_envelope))

    async def cancel_deletion(self, obj: Obj) -> bool:
        """Cancels a deletion that :meth:`defer` has marked, and removes the owner references.

        False if there is no such deletion.
        """
        current = read_current(self.projection, identifying_parts(obj), obj)
        before = current.envelope
        if current.row is None or before is None or current.row.deleting or not before.steering.deleted_at:
            return False
        notes = structs.replace(notes_of(obj), references=[], owners={})
        envelope = with_steering(before, deleted_at=0, cascade="", stopping=False)
        noted = await self.sharing.attach_notes(envelope, notes, obj, self.readers.of_notes(before, obj["spec"]), insists=True)
        await self.write(obj, noted)
        return True

    async def write(self, live: Obj, noted: NotedEnvelope, *, insists: bool = False) -> Obj:
        """Anchors an envelope that differs only in notes and deletion, and returns the object with them."""
        parts = identifying_parts(live)
        current = read_current(self.projection, parts, live)
        row = current.row
        before = current.envelope
        subject = subject_of(parts)
        if row is None or noted.envelope == before:
            return live
        with before_sending(subject):
            if (old_annex := await fetch_annex(self.mesh, noted.envelope)) is not None:
                noted = noted._replace(envelope=noted.envelope.with_annex(old_annex))
            noted, (data, annex) = await self.encoder.encode_to_fit(noted, before, insists=insists)
            self.announcing.announce_write(row.object_id)
            if contents := [*filter(None, (annex, noted.content))]:
                await self.copies.keep(contents, self.readers.homes(parts.namespace or parts.name))
            finalizers = 0
            if parts.kind in SPEC_FINALIZERS:
                finalizers = (await self.chain.object_state(row.kind, row.object_id)).finalizers
        with names_in_errors(parts.namespace, parts.name, parts.object_id), while_sending(subject):
            generation = await self.objects.apply_object(row.kind, row.object_id, row.generation, data, finalizers=finalizers)
        self.announcing.announce_block(row.object_id)
        await self.read_back.wait(
            f"{subject} is stored on the chain as generation {generation}",
            lambda: is_past(self.projection, row.kind, row.object_id, Generation(generation - 1)),
        )

        def with_new_metadata(obj: Obj) -> Obj:
            return with_metadata(
                {**obj, "metadata": obj["metadata"] | {"generation": generation}}, row, noted.envelope, noted.notes
            )

        stored = self.store.find(parts.kind, parts.namespace, parts.name)
        if stored is not None and stored["metadata"].get("generation") == row.generation:
            return self.store.put(with_new_metadata(stored))
        return with_new_metadata(live)
