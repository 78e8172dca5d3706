"""Makes all bytes that leave this node for an object's next generation: its envelope, and the contents that it names."""

import uuid
from collections.abc import Callable
from dataclasses import dataclass

from msgspec import structs

from veil.base.types import Digest, Obj, Random
from veil.cluster.chain.ports import Registry
from veil.cluster.channel.remarks import remark
from veil.errors import LimitExceeded
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.ending import WorkOutcome, ended
from veil.model.manifest.kubernetes.volume_claims import size_of
from veil.model.manifest.schemas import HOMES_KINDS
from veil.model.rollout.finished import RUN_AGAIN, lasting_outcome
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.aliases import NameKey
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.datasets import dataset_digests
from veil.model.wire.forms import WrittenEnvelope
from veil.model.wire.objects import BODY_MAX_BYTES, Annex, Body, Envelope, SealedName, same_template
from veil.secrecy.objects.canonical import Admitted, make_envelope
from veil.secrecy.objects.enveloping import Enveloping
from veil.secrecy.objects.metadata.notes import ObjectNotes
from veil.secrecy.objects.metadata.sharing import NotedEnvelope, Sharing, carry_over_metadata, has_only_annotations, with_steering
from veil.secrecy.objects.names.hiding import Hiding
from veil.secrecy.objects.sealing import Homes, SealedForHomes, SealedWorkload, seal_for_homes
from veil.secrecy.objects.split import ObjectParts
from veil.secrecy.objects.writing.current import CurrentObject
from veil.secrecy.objects.writing.readers import ObjectReaders


@dataclass(frozen=True, slots=True)
class EncodedObject:
    """Holds an envelope's bytes, the new contents that it names, and the metadata that is sealed in them."""

    envelope: WrittenEnvelope
    contents: list[bytes]
    notes: ObjectNotes | None
    name: SealedName | None

    def read_envelope(self) -> Envelope:
        """Returns the envelope as a reader of these bytes gets it."""
        data, annex = self.envelope
        return decode(data, Envelope).with_annex(decode(annex, Annex)) if annex else decode(data, Envelope)


class ObjectEncoder:
    """Encodes objects, and sends nothing. ``next_generation`` returns the generation that a row's next change gets."""

    def __init__(
        self,
        *,
        chain: Registry,
        projection: Projection,
        random: Random,
        enveloping: Enveloping,
        hiding: Hiding,
        sharing: Sharing,
        readers: ObjectReaders,
        next_generation: Callable[[ObjectRow], int],
    ) -> None:
        self._chain = chain
        self._projection = projection
        self._random = random
        self._enveloping = enveloping
        self._hiding = hiding
        self._sharing = sharing
        self._readers = readers
        self._next_generation = next_generation

    async def encode(
        self, wanted: Admitted, current: CurrentObject, sealed: SealedWorkload | None, name_key: NameKey | None, readers: Homes
    ) -> EncodedObject:
        """Returns the generation after ``current``. Without ``sealed`` it names the sealed parts that ``current`` names."""
        live = current.live
        before = current.envelope
        parts = wanted.parts
        spec = wanted.spec
        outcome = outcome_to_keep(wanted, live)
        body = _encode_body(parts.body)
        for_homes = seal_for_homes(parts, readers) if parts.kind in HOMES_KINDS else None
        secret = sealed or for_homes
        envelope = self._make_envelope(parts, before, secret, body)
        hidden = await self._hiding.hide(
            envelope, parts.name, name_key, before=before, live=live, homes=self._readers.of_notes(envelope, spec)
        )
        envelope = hidden.envelope
        if before is not None and secret is None:
            envelope = self._enveloping.with_wider_list(envelope, before)
        if outcome and current.row:
            envelope = await self._with_outcome(envelope, before, current.row, outcome)
        envelope = carry_over_metadata(envelope, before)
        noted = await self._sharing.attach_notes(
            envelope, parts.notes, live, self._readers.of_notes(envelope, spec), insists=False
        )
        if parts.kind == "PersistentVolumeClaim":
            noted = noted._replace(envelope=self._enveloping.with_size(noted.envelope, parse_bytes(size_of(spec))))
        noted, written = await self.encode_to_fit(noted, before, insists=False)
        contents = [*filter(None, (body, written.annex, noted.content)), *hidden.contents, *(secret.contents if secret else [])]
        return EncodedObject(written, contents, noted.notes, hidden.name)

    async def encode_to_fit(
        self, noted: NotedEnvelope, before: Envelope | None, *, insists: bool
    ) -> tuple[NotedEnvelope, WrittenEnvelope]:
        """Encodes the envelope.

        If it is too large and its notes are only annotations, it leaves them out: they stay on this node.
        """
        try:
            return noted, await self._enveloping.write(noted.envelope, before)
        except LimitExceeded:
            if insists or not has_only_annotations(noted.envelope.steering):
                raise
        without_notes = with_steering(noted.envelope, notes=b"")
        written = await self._enveloping.write(without_notes, before)
        remark("only this node has the annotations, because the public envelope is full: shorten names or selectors")
        return NotedEnvelope(without_notes), written

    def _make_envelope(
        self, parts: ObjectParts, before: Envelope | None, sealed: SealedWorkload | SealedForHomes | None, body: bytes
    ) -> Envelope:
        uid = before.uid if before else uuid.UUID(bytes=self._random.bytes(16), version=4).bytes
        digest = sha256(body) if body else b""
        resources = Digest(before.resources if before else b"")
        template = Digest(before.template if before else b"")
        if isinstance(sealed, SealedForHomes):  # a node that cannot read the record leaves it as it is
            resources = sha256(sealed.record) if sealed.record else resources
            template = sha256(sealed.spec)
        elif sealed is not None:
            resources = sealed.resources_digest
            template = sealed.template_digest
        datasets = dataset_digests(self._chain.cluster, parts.datasets)
        envelope = make_envelope(parts, uid=uid, body=digest, resources=resources, template=template, datasets=datasets)
        unshared = sealed.is_unshared if isinstance(sealed, SealedWorkload) else before is not None and before.unshared
        return structs.replace(envelope, unshared=unshared)

    async def _with_outcome(self, envelope: Envelope, before: Envelope | None, row: ObjectRow, outcome: WorkOutcome) -> Envelope:
        """Returns ``envelope`` with the record of a finished Job, for the template generation that it is going to have."""
        data, _ = await self._enveloping.write(envelope, before)
        is_same = same_template(row.envelope, data)
        if not is_same or (before is not None and envelope.replicas > before.replicas):
            name = self._projection.names.name_of(envelope)
            remark(f"Job {name} has finished and does not run again: for another run, {RUN_AGAIN}")
        record = outcome._replace(generation=row.template_generation if is_same else self._next_generation(row))
        return structs.replace(envelope, steering=structs.replace(envelope.steering, ended=record))


def outcome_to_keep(wanted: Admitted, live: Obj | None) -> WorkOutcome | None:
    """Returns the outcome of a finished Job that the write has to keep; None if the write brings a new record of its own."""
    if live is None or wanted.parts.kind != "Workload":
        return None
    record = wanted.parts.steering.ended
    return None if record is not None and record != ended(live) else lasting_outcome(live, wanted.spec)


def _encode_body(body: Body | None) -> bytes:
    if body is None:
        return b""
    data = encode(body)
    if len(data) > BODY_MAX_BYTES:
        raise LimitExceeded(
            f"the public template takes {len(data)} bytes, BODY_MAX_BYTES is {BODY_MAX_BYTES}", hint="shorten env and args"
        )
    return data
