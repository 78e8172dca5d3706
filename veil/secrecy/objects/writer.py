"""Writes a valid object, or a node's cordon, to the chain: seals it, stores its parts on other members, signs, and waits.

The order of the steps makes a write safe. Contents are on another member before the chain names them. An update is anchored
before its demand, because the demand of a refused update would replace the valid one. A new object has no demand yet, so both are
sent together. A change that leaves the template alone keeps its sealed parts, and with them its demand: scaling needs no new
ciphertext and no key.
"""

import asyncio
import logging
import uuid
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, replace

from msgspec import structs

from veil.base.identity import Identity, parse_peer_id, peer_id_text
from veil.base.types import Digest, Epoch, Generation, Obj, ObjectId, PeerId, SystemRandom, metadata_of
from veil.cluster.chain.ports import NodeStatus, Objects, Registry
from veil.cluster.channel.remarks import remark
from veil.cluster.mesh.ports import Mesh
from veil.errors import Conflict, FheUnavailable, Forbidden, LimitExceeded, NotFound, Refused, Unavailable, VeilError
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.ending import WorkOutcome, ended
from veil.model.manifest.finalizers.by_kind import FINALIZER_BIT, SPEC_FINALIZERS, finalizer_bits
from veil.model.manifest.kubernetes.volume_claims import size_of
from veil.model.manifest.machine_needs import with_contents, with_digests
from veil.model.manifest.network.services import OPEN, UNLISTED
from veil.model.manifest.references import Objects as Contents
from veil.model.manifest.references import gather_contents
from veil.model.manifest.schemas import HOMES_KINDS
from veil.model.manifest.sidecars import lasting
from veil.model.manifest.withheld import withheld_from
from veil.model.rollout.finished import RUN_AGAIN, lasting_outcome, runs_again
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.aliases import NameKey
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.compatibility import ReleaseFeature
from veil.model.wire.datasets import dataset_digests
from veil.model.wire.forms import WrittenEnvelope
from veil.model.wire.objects import (
    BODY_MAX_BYTES,
    KINDS,
    Annex,
    Body,
    DemandEnvelope,
    Envelope,
    Resources,
    SealedName,
    namespace_id,
    same_template,
)
from veil.model.wire.policy import least_version_in, seals_by_default
from veil.secrecy.homes import automatic
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.announcing import Announcing
from veil.secrecy.objects.assemble import with_metadata, with_spec
from veil.secrecy.objects.canonical import Admitted, make_envelope
from veil.secrecy.objects.claims.views import room_bytes
from veil.secrecy.objects.contents import Contents as SealedParts
from veil.secrecy.objects.contents import fetch_annex
from veil.secrecy.objects.copies import Copies
from veil.secrecy.objects.demands import Demands
from veil.secrecy.objects.enveloping import Enveloping
from veil.secrecy.objects.metadata.notes import ObjectNotes, notes_of, shown_digest
from veil.secrecy.objects.metadata.owners import row_of
from veil.secrecy.objects.metadata.sharing import NotedEnvelope, Sharing, carry_over_metadata, has_only_annotations, with_steering
from veil.secrecy.objects.names.anchoring import KeyAnchoring
from veil.secrecy.objects.names.errors import names_in_errors
from veil.secrecy.objects.names.hiding import HIDDEN, NAMES, Hiding, with_alias
from veil.secrecy.objects.names.keys import NameKeys
from veil.secrecy.objects.names.sealed_name import with_name
from veil.secrecy.objects.namespaces import Namespaces
from veil.secrecy.objects.outcomes import SILENCE_MAX_S, ReadBack, before_sending, while_sending
from veil.secrecy.objects.public_view import read_public
from veil.secrecy.objects.sealing import EpochKeys, Homes, SealedForHomes, SealedWorkload, seal_for_homes, seal_parts
from veil.secrecy.objects.split import ObjectParts

log = logging.getLogger(__name__)

BuildsOf = Callable[[str, Obj, Contents, bool], Awaitable[dict[str, str]]]
"""Resolves a template's image tags. It gets the namespace, the template, the objects that it names, and ``confidential``."""


async def _no_builds(namespace: str, template: Obj, contents: Contents, confidential: bool) -> dict[str, str]:
    return {}


@dataclass(frozen=True, slots=True, kw_only=True)
class WriterLookups:
    """Holds what the writer asks other parts of the node."""

    acting: ActingHome
    name_keys: NameKeys
    keys: Callable[[], EpochKeys | None]
    """Returns the active epoch's keys; None while there are none."""
    concerned: Callable[[ObjectId], Iterable[PeerId]] = lambda row_id: ()
    """Returns the nodes that hear of a write ahead of its block (:mod:`veil.secrecy.objects.announcing`)."""
    builds: BuildsOf = _no_builds
    """Returns what a template's tags stand for (:mod:`veil.host.agent.plan.builds`)."""
    next_generation: Callable[[ObjectRow], int] = lambda row: row.generation + 1
    """Returns the generation that an object's next change gets; a state channel skips some."""


@dataclass(frozen=True, slots=True)
class _EncodedObject:
    """Holds an envelope's bytes, the new contents that it names, and the metadata that is sealed in them."""

    envelope: WrittenEnvelope
    contents: list[bytes]
    notes: ObjectNotes | None
    name: SealedName | None


class ChainWriter:
    """Implements :class:`veil.api.ports.ObjectWriter`. It writes to ``objects``, or to ``chain`` if that is None."""

    def __init__(
        self,
        *,
        identity: Identity,
        chain: Registry,
        mesh: Mesh,
        projection: Projection,
        store: ObjectStore,
        lookups: WriterLookups,
        objects: Objects | None = None,
        silence_max_s: float = SILENCE_MAX_S,
    ) -> None:
        self._identity = identity
        self._chain = chain
        self._objects = objects or chain
        self._mesh = mesh
        self._projection = projection
        self._store = store
        self._keys = lookups.keys
        self._builds = lookups.builds
        self._next_generation = lookups.next_generation
        self._random = SystemRandom()
        self._announcing = Announcing(mesh, chain, concerned=lookups.concerned)
        self._namespaces = Namespaces(chain, projection)
        self._enveloping = Enveloping(projection, mesh, self._random)
        contents = SealedParts(mesh, identity, projection)
        self._sharing = Sharing(mesh=mesh, projection=projection, store=store, contents=contents)
        self._hiding = Hiding(
            operator=chain.operator, mesh=mesh, projection=projection, contents=contents, keys=lookups.name_keys
        )
        self.name_keys = KeyAnchoring(
            peer=identity.peer_id,
            chain=chain,
            projection=projection,
            store=store,
            keys=lookups.name_keys,
            write=self._write_steering,
        )
        """The namespaces' name keys, for the node's loop that seals them to new home nodes."""
        self.copies = Copies(mesh, self._random)
        """The copies of contents, for the node's loop that completes them."""
        self._read_back = ReadBack(chain, projection, silence_s=silence_max_s)
        self.demands = Demands(
            identity=identity,
            objects=self._objects,
            mesh=mesh,
            projection=projection,
            copies=self.copies,
            acting=lookups.acting,
        )
        """The Demand objects, for the node's loop that completes missing ones."""

    def seals_by_default(self) -> bool:
        return seals_by_default(self._projection.policy())

    def hides_names(self, namespace: str) -> bool:
        return bool(self._projection.names.fingerprint(namespace_id(namespace)))

    def public_name(self, kind: str, namespace: str, name: str) -> str:
        return self._projection.names.public_name(kind, namespace, name)

    def has(self, feature: ReleaseFeature) -> bool:
        return feature.is_in(least_version_in(self._projection.policy()))

    def check(self, wanted: Admitted, live: Obj | None) -> None:
        """Checks that the stored form has room for an object, see :class:`veil.api.ports.ObjectWriter`."""
        self._enveloping.check(wanted, live)
        _lasting_outcome(wanted, live)
        if wanted.parts.kind == "Namespace":
            self._hiding.hides(wanted.parts.name, wanted.spec)

    def require_blocks(self) -> None:
        """Raises ChainStands during a standstill."""
        if (standstill := self._chain.standstill) is not None:
            raise standstill.refusal()

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        """Anchors an object, see :class:`veil.api.ports.ObjectWriter`.

        Raises FheUnavailable when something is to be sealed and no epoch is active, MeshUnavailable when no other member can
        keep a copy (nothing is sent then), DeadlineExceeded while it is not known whether the chain accepts it, NotSeenYet when
        the chain has it and this node lags behind.
        """
        if wanted.parts.kind == "Namespace":
            wanted = self._with_defaults(wanted, live)
            self._namespaces.check(wanted.spec)
        subject = f"{wanted.parts.kind} {_full_name(wanted.parts.namespace, wanted.parts.name)}"
        with before_sending(subject):
            name_key = await self._name_key(wanted, live)
        wanted = with_alias(wanted, name_key)
        if wanted.parts.alias not in ("", wanted.parts.name):
            self._projection.names.learn(wanted.parts.object_id, wanted.parts.name)
        kind = KINDS[wanted.parts.kind]
        (row, before) = self._read_current(wanted.parts, live)
        with before_sending(subject):
            if wanted.parts.kind == "Namespace" and self._chain.standstill:  # before copies wait for silent members
                raise self._chain.standstill.refusal()
            self._enveloping.check(wanted, live)
            _lasting_outcome(wanted, live)
            wanted = await self._with_builds(wanted, live, before)
            parts = wanted.parts
            spec = wanted.spec
            self._announcing.announce_write(parts.object_id)
            homes = self._homes(parts.namespace)
            self.copies.receivers(homes)  # fails early if no member can keep a copy
            readers = Homes(homes, self._projection.life(parts.object_id).name)
            sealed = await self._seal(wanted, live, before, readers)
            encoded = await self._encode(wanted, live, (row, before), sealed, name_key, readers)
            data, annex = encoded.envelope
            await self.copies.keep(encoded.contents, homes)
        expected = row.generation if row else Generation(0)
        finalizers = finalizer_bits(parts.kind, spec)
        with names_in_errors(parts.namespace, parts.name, parts.object_id):
            with while_sending(subject):
                generation, has_demand = await self._anchor(kind, parts.object_id, expected, data, sealed, finalizers)
            self._announcing.announce_block(parts.object_id)
            if parts.kind == "Namespace":
                with while_sending(f"the list of home nodes and rights of {subject}"):
                    await self._namespaces.anchor(parts.name, spec, (live or {}).get("spec") or {})
        new_row = await self._await_generation(subject, wanted, generation, sealed if has_demand else None)
        log.info("anchored %s, generation %d", subject, generation)
        if live is not None and parts.kind == "Workload" and runs_again(live, spec):
            remark(f"Job {parts.name} had finished, and runs again because its pod template has changed")
        withheld = ["resources"] if sealed is None and "resources" in withheld_from(live) else []
        envelope = decode(data, Envelope).with_annex(decode(annex, Annex)) if annex else decode(data, Envelope)
        written = with_spec(
            replace(new_row, generation=generation),
            envelope,
            spec,
            live,
            withheld=withheld,
            record=parts.record,
            resources=parts.resources,
        )
        written = with_name(with_metadata(written, new_row, envelope, encoded.notes), encoded.name)
        if envelope.steering.ended != parts.steering.ended:
            self._show_with_record(written)
        if parts.kind == "Namespace" and envelope.steering.notes and shown_digest(written["metadata"]) == envelope.steering.notes:
            has_moved = live is not None and not encoded.notes and live["spec"].get("homePeers") != spec["homePeers"]
            # A new namespace's first envelope names its life, so the notes were sealed before that name was known.
            if has_moved or self._projection.life(parts.object_id).name != readers.life:
                written = await self.annotate(written, notes_of(written))
        return await self.name_keys.seal_to_homes(written) if parts.kind == "Namespace" else written

    async def preview(self, wanted: Admitted, live: Obj | None, assumed_names: str = "") -> Obj | None:
        """Encodes an object as :meth:`apply` does, and reads it without a key. See :class:`veil.api.ports.ObjectWriter`."""
        if wanted.parts.kind == "Namespace":
            wanted = self._with_defaults(wanted, live)
            self._namespaces.check(wanted.spec)
            assumed_names = wanted.spec.get(NAMES, "")
        name_key = await self._hiding.preview_key(wanted.parts, live, assumed_names)
        wanted = with_alias(wanted, name_key)
        row, before = self._read_current(wanted.parts, live)
        if wanted.parts.template is None:  # the digests of its images are public too
            wanted = await self._with_builds(wanted, live, before)
        readers = Homes(self._homes(wanted.parts.namespace), self._projection.life(wanted.parts.object_id).name)
        sealed = await self._seal(wanted, live, before, readers, with_demand=False)
        encoded = await self._encode(wanted, live, (row, before), sealed, name_key, readers)
        return read_public(encoded.envelope.data, {sha256(content): content for content in encoded.contents})

    async def _encode(
        self,
        wanted: Admitted,
        live: Obj | None,
        current: tuple[ObjectRow | None, Envelope | None],
        sealed: SealedWorkload | None,
        name_key: NameKey | None,
        readers: Homes,
    ) -> _EncodedObject:
        """Returns all that leaves this node for the generation after ``current``. It sends nothing."""
        (row, before) = current
        parts = wanted.parts
        spec = wanted.spec
        outcome = _lasting_outcome(wanted, live)
        body = _encode_body(parts.body)
        for_homes = seal_for_homes(parts, readers) if parts.kind in HOMES_KINDS else None
        secret = sealed or for_homes
        envelope = self._make_envelope(parts, before, secret, body)
        hidden = await self._hiding.hide(
            envelope, parts.name, name_key, before=before, live=live, homes=self._readers(envelope, spec)
        )
        envelope = hidden.envelope
        if outcome and row:
            envelope = await self._with_outcome(envelope, before, row, outcome)
        envelope = carry_over_metadata(envelope, before)
        noted = await self._sharing.attach_notes(envelope, parts.notes, live, self._readers(envelope, spec), insists=False)
        if parts.kind == "PersistentVolumeClaim":
            noted = noted._replace(envelope=self._enveloping.with_size(noted.envelope, parse_bytes(size_of(spec))))
        noted, written = await self._encode_to_fit(noted, before, insists=False)
        contents = [*filter(None, (body, written.annex, noted.content)), *hidden.contents, *(secret.contents if secret else [])]
        return _EncodedObject(written, contents, noted.notes, hidden.name)

    async def _name_key(self, wanted: Admitted, live: Obj | None) -> NameKey | None:
        """Returns the key that hides the object's name and labels; None if they are public, or if the write can do without."""
        parts = wanted.parts
        if parts.kind == "Namespace" and live is None:
            return await self._hiding.first_key(parts.name, wanted.spec)
        if not self._hiding.needs_key(parts, live):
            return None
        return await self.name_keys.require(parts.namespace or parts.name)

    async def annotate(self, live: Obj, notes: ObjectNotes, *, insists: bool = False) -> Obj:
        """Anchors new notes alone, see :class:`veil.api.ports.ObjectWriter`. It needs no key epoch, and opens no spec."""
        row, before = self._read_current(_parts_of(live), live)
        if row is None or before is None or row.deleting:
            return live
        noted = await self._sharing.attach_notes(before, notes, live, self._readers(before, live["spec"]), insists=insists)
        return await self._write_steering(live, noted, insists=insists)

    async def defer(self, obj: Obj, cascade: str, grace_s: int | None = None) -> Obj | None:
        """Marks an object as deleted if it has to wait, see :class:`veil.api.ports.ObjectWriter`."""
        row = row_of(obj, self._projection)
        before = envelope_of(row) if row is not None and not row.deleting else None
        marked_envelope = self._sharing.mark_deleted(before, obj, cascade, grace_s) if before is not None else None
        return None if marked_envelope is None else await self._write_steering(obj, NotedEnvelope(marked_envelope))

    async def cancel_deletion(self, obj: Obj) -> bool:
        """Cancels a deletion that :meth:`defer` has marked, and removes the owner references.

        False if there is no such deletion.
        """
        row, before = self._read_current(_parts_of(obj), obj)
        if row is None or before is None or row.deleting or not before.steering.deleted_at:
            return False
        notes = structs.replace(notes_of(obj), references=[], owners={})
        envelope = with_steering(before, deleted_at=0, cascade="", stopping=False)
        await self._write_steering(
            obj, await self._sharing.attach_notes(envelope, notes, obj, self._readers(before, obj["spec"]), insists=True)
        )
        return True

    async def _write_steering(self, live: Obj, noted: NotedEnvelope, *, insists: bool = False) -> Obj:
        """Anchors an envelope that differs only in notes and deletion, and stores the object without waiting for the reader."""
        parts = _parts_of(live)
        (row, before) = self._read_current(parts, live)
        subject = f"{parts.kind} {_full_name(parts.namespace, parts.name)}"
        if row is None or noted.envelope == before:
            return live
        with before_sending(subject):
            if (old_annex := await fetch_annex(self._mesh, noted.envelope)) is not None:
                noted = noted._replace(envelope=noted.envelope.with_annex(old_annex))
            noted, (data, annex) = await self._encode_to_fit(noted, before, insists=insists)
            self._announcing.announce_write(row.object_id)
            if contents := [*filter(None, (annex, noted.content))]:
                await self.copies.keep(contents, self._homes(parts.namespace or parts.name))
            finalizers = 0
            if parts.kind in SPEC_FINALIZERS:
                finalizers = (await self._chain.object_state(row.kind, row.object_id)).finalizers
        with names_in_errors(parts.namespace, parts.name, parts.object_id), while_sending(subject):
            generation = await self._objects.apply_object(row.kind, row.object_id, row.generation, data, finalizers=finalizers)
        self._announcing.announce_block(row.object_id)
        await self._read_back.wait(
            f"{subject} is stored on the chain as generation {generation}",
            lambda: self._is_gone(row.kind, row.object_id, Generation(generation - 1)),
        )

        def with_new_metadata(obj: Obj) -> Obj:
            return with_metadata(
                {**obj, "metadata": obj["metadata"] | {"generation": generation}}, row, noted.envelope, noted.notes
            )

        stored = self._store.find(parts.kind, parts.namespace, parts.name)
        if stored is not None and stored["metadata"].get("generation") == row.generation:
            return self._store.put(with_new_metadata(stored))
        return with_new_metadata(live)

    async def _encode_to_fit(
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

    def _readers(self, envelope: Envelope, spec: Obj) -> Homes:
        """Returns the nodes that read an object's notes. The registry learns a Namespace's home nodes after its envelope."""
        requested = spec.get("homePeers", ()) if envelope.kind == "Namespace" else ()
        peers = tuple(map(parse_peer_id, requested)) or self._homes(envelope.namespace or envelope.name)
        return Homes(peers, self._projection.life(envelope.object_id).name)

    async def create_pool(self, pool: Envelope, resources: Resources) -> None:
        """Anchors a place pool whose places have the size ``resources``.

        The pool has no template, and the API never shows it. Raises as :meth:`apply` does.
        """
        keys = self._keys()
        homes = self._homes(pool.namespace)
        if keys is None:
            raise FheUnavailable("there is no active key epoch, so the resources cannot be sealed: nothing was sent")
        parts = ObjectParts(
            kind=pool.kind, namespace=pool.namespace, name=pool.name, object_id=pool.object_id, resources=resources
        )
        sealed = await seal_parts(parts, keys, Homes(homes, self._projection.life(pool.object_id).name), extensible=True)
        self._announcing.announce_write(pool.object_id)
        await self.copies.keep(sealed.contents, homes)
        data, _ = await self._enveloping.write(structs.replace(pool, resources=sealed.resources_digest), None)
        await self._anchor(KINDS[pool.kind], pool.object_id, Generation(0), data, sealed, 0)
        self._announcing.announce_block(pool.object_id)

    async def _with_outcome(self, envelope: Envelope, before: Envelope | None, row: ObjectRow, outcome: WorkOutcome) -> Envelope:
        """Returns ``envelope`` with the record of a finished Job, for the template generation that it is going to have."""
        data, _ = await self._enveloping.write(envelope, before)
        is_same = same_template(row.envelope, data)
        if not is_same or (before is not None and envelope.replicas > before.replicas):
            name = self._projection.names.name_of(envelope)
            remark(f"Job {name} has finished and does not run again: for another run, {RUN_AGAIN}")
        record = outcome._replace(generation=row.template_generation if is_same else self._next_generation(row))
        return structs.replace(envelope, steering=structs.replace(envelope.steering, ended=record))

    def _show_with_record(self, written: Obj) -> None:
        """Stores a Workload without waiting for the reader.

        Otherwise the caller would store the new spec with the old record of the work's end, and that would start a run.
        """
        metadata = metadata_of(written)
        stored = self._store.find("Workload", metadata["namespace"], metadata["name"])
        if stored is not None and stored["metadata"]["generation"] < metadata["generation"]:
            self._store.put(written)

    async def _anchor(
        self, kind: int, row_id: ObjectId, expected: Generation, data: bytes, sealed: SealedWorkload | None, finalizers: int
    ) -> tuple[Generation, bool]:
        """Anchors the object, and the demand in ``sealed`` if there is one.

        Returns the generation, and whether a demand was anchored. Only a failure to anchor the object raises: a home node writes
        a missing demand later.
        """
        if sealed is None or sealed.demand is None:
            return await self._objects.apply_object(kind, row_id, expected, data, finalizers=finalizers), False
        demand = DemandEnvelope(
            object_id=row_id, epoch=sealed.epoch, resources=sealed.resources_digest, demand=sha256(sealed.demand)
        )
        if not expected:
            return await self._create(kind, row_id, data, demand)
        generation = await self._objects.apply_object(kind, row_id, expected, data)
        return generation, await self._add_demand(demand)

    async def _add_demand(self, demand: DemandEnvelope) -> bool:
        """Anchors the demand of an object that is on the chain. Returns False, with a warning, if that fails."""
        try:
            await self.demands.anchor(demand)
        except (Unavailable, Refused) as error:
            log.warning("the demand of %s will be written later: %s", demand.object_id.hex()[:16], error.message)
            remark("its encrypted resources are not on the chain yet: a home node writes them soon, and replicas are placed then")
            return False
        return True

    async def _create(self, kind: int, row_id: ObjectId, data: bytes, demand: DemandEnvelope) -> tuple[Generation, bool]:
        """Sends a new object and its demand at the same time. If the object is refused, it deletes the demand again."""
        object_result, demand_result = await asyncio.gather(
            self._objects.apply_object(kind, row_id, Generation(0), data), self.demands.create(demand), return_exceptions=True
        )
        if isinstance(object_result, BaseException):
            if isinstance(object_result, Refused) and not isinstance(demand_result, BaseException):
                await self.demands.take_back(demand, demand_result)
            raise object_result
        if isinstance(demand_result, VeilError):
            return object_result, await self._add_demand(demand)
        if isinstance(demand_result, BaseException):
            raise demand_result
        return object_result, True

    async def delete(self, obj: Obj, *, waits: bool = False) -> bool:
        """Deletes an object, see :class:`veil.api.ports.ObjectWriter`. A workload's demands go with it.

        With ``waits`` the object first gets a finalizer, and so stays until :meth:`release`.
        """
        metadata = metadata_of(obj)
        kind = KINDS[obj["kind"]]
        row_id = object_of(obj)
        name = metadata["name"]
        namespace = metadata.get("namespace", "")
        row = self._projection.object(kind, row_id)
        if row is None:
            raise NotFound(f"{obj['kind']} {_full_name(namespace, name)} is not on the chain", hint="it was deleted meanwhile")
        if row.deleting or await self.defer(obj, "") is not None:
            return False
        self._announcing.announce_write(row_id)
        subject = f"{obj['kind']} {_full_name(namespace, name)}"
        generation = await self._give_finalizer(row, subject, namespace, name) if waits else row.generation
        with names_in_errors(namespace, name, row.object_id), while_sending(subject, "deleted"):
            await self._objects.delete_object(kind, row_id, generation)
        if obj["kind"] == "Workload":
            await self.demands.remove(row_id)
        await self._read_back.wait(f"{subject} is deleted on the chain", lambda: self._is_gone(kind, row_id, generation))
        log.info("deleted %s", subject)
        remaining = self._projection.object(kind, row_id)
        return remaining is None or not remaining.deleting

    async def _give_finalizer(self, row: ObjectRow, subject: str, namespace: str, name: str) -> Generation:
        with names_in_errors(namespace, name, row.object_id), while_sending(subject, "deleted"):
            generation = await self._objects.apply_object(
                row.kind, row.object_id, row.generation, row.envelope, finalizers=FINALIZER_BIT
            )
        await self._read_back.wait(
            f"{subject} has its finalizer", lambda: self._projection.object(row.kind, row.object_id) != row
        )
        return generation

    async def release(self, obj: Obj) -> None:
        """Removes the finalizer of an object that is being deleted, see :class:`veil.api.ports.ObjectWriter`."""
        kind = KINDS[obj["kind"]]
        row_id = object_of(obj)
        row = self._projection.object(kind, row_id)
        if row is None or not row.deleting:
            return
        await self._chain.remove_finalizer(kind, row_id, FINALIZER_BIT)
        subject = f"{obj['kind']} {_full_name(obj['metadata'].get('namespace', ''), obj['metadata']['name'])}"
        await self._read_back.wait(f"{subject} is released on the chain", lambda: self._projection.object(kind, row_id) != row)

    async def cordon(self, node: Obj, *, unschedulable: bool) -> None:
        """Cordons or uncordons a node, see :class:`veil.api.ports.ObjectWriter`.

        This node's operator signs the transaction, and the contract decides whether it may.
        """
        peer = parse_peer_id(node["status"]["peerID"])
        wanted = NodeStatus.CORDONED if unschedulable else NodeStatus.ACTIVE
        try:
            await self._chain.set_node_status(peer, wanted)
        except Forbidden as error:
            own = self._projection.node(self._identity.peer_id)
            row = self._projection.node(peer)
            if own is None or row is None or row.operator == self._chain.operator:
                raise
            raise Forbidden(
                f"you are at {own.name}, whose operator may not {'cordon or drain' if unschedulable else 'uncordon'} {row.name}",
                hint=f"the operator of {row.name} runs this command, with that node's kubeconfig or --dir",
            ) from error
        await self._read_back.wait(
            f"{node['metadata']['name']} is {wanted.name} on the chain", lambda: self._has_status(peer, wanted)
        )

    def _has_status(self, peer: PeerId, wanted: NodeStatus) -> bool:
        row = self._projection.node(peer)
        return row is not None and row.status == wanted

    def _read_current(self, parts: ObjectParts, live: Obj | None) -> tuple[ObjectRow | None, Envelope | None]:
        """Returns the object as the chain has it.

        Raises WireInvalid when this version cannot read it, Conflict when ``live`` has another generation.
        """
        row = self._projection.object(KINDS[parts.kind], parts.object_id)
        envelope = decode(row.envelope, Envelope) if row else None
        subject = f"{parts.kind} {_full_name(parts.namespace, parts.name)}"
        live_generation = live["metadata"].get("generation", 0) if live else 0
        if (row.generation if row else 0) != live_generation:
            raise Conflict.overtaken(
                f"{subject} is at generation {row.generation if row else 0} on the chain, this node shows {live_generation}",
                hint="another client changed it: try again in a moment",
            )
        return row, envelope

    async def _seal(
        self, wanted: Admitted, live: Obj | None, before: Envelope | None, homes: Homes, *, with_demand: bool = True
    ) -> SealedWorkload | None:
        """Seals the secret parts. Returns None if there are none, or if the previous ones stay valid."""
        if wanted.parts.resources is None:
            return None
        keys = self._keys()
        if before is not None and live is not None and self._keeps_sealed_parts(wanted, live, before):
            return None
        if keys is None:
            raise FheUnavailable(
                "there is no active key epoch, so the resources cannot be sealed: nothing was sent",
                hint="a node needs a moment to accept new keys; `veil doctor` says what it waits for, or who has to make them",
            )
        data_bytes = room_bytes(wanted.parts, self._store) or wanted.parts.resources.data_bytes
        contents = self._referenced_contents(wanted.parts)
        needs = with_contents(wanted.parts.resources.needs, contents)
        parts = replace(wanted.parts, resources=structs.replace(wanted.parts.resources, data_bytes=data_bytes, needs=needs))
        return await seal_parts(parts, keys, homes, contents, extensible=self._enveloping.extensible, with_demand=with_demand)

    def _referenced_contents(self, parts: ObjectParts) -> Contents:
        """Returns the contents of the objects that a sealed template names."""
        return gather_contents(parts.template or {}, lambda kind, name: self._store.find(kind, parts.namespace, name))

    async def _with_builds(self, wanted: Admitted, live: Obj | None, before: Envelope | None) -> Admitted:
        """Adds the digests of a workload's image tags.

        They are resolved once for each template, so that all replicas run the same images.
        """
        parts = wanted.parts
        if parts.resources is None:
            return wanted
        public_body = None if parts.template is not None else parts.body
        is_trial = parts.rules.get("trial", False)
        if before is None or live is None or not self._keeps_sealed_parts(wanted, live, before):
            template = wanted.spec["template"]
            if is_trial and parts.datasets:  # its template names no image, and sites check the original's
                template = {"containers": [{"image": image} for image in parts.resources.needs.images]}
            images = await self._builds(parts.namespace, template, self._referenced_contents(parts), public_body is None)
        elif public_body is not None and before.body:
            images = decode(await self._mesh.get(Digest(before.body)), Body, max_bytes=BODY_MAX_BYTES).spec.get("images") or {}
        else:
            return wanted
        if not images:
            return wanted
        parts = replace(parts, resources=structs.replace(parts.resources, needs=with_digests(parts.resources.needs, images)))
        if is_trial:
            return Admitted(parts, wanted.spec)
        if public_body is None:
            return Admitted(replace(parts, images=images), wanted.spec)
        return Admitted(replace(parts, body=Body(spec=public_body.spec | {"images": images})), wanted.spec)

    def _keeps_sealed_parts(self, wanted: Admitted, live: Obj, before: Envelope) -> bool:
        """True if the new generation keeps the previous sealed parts, whatever epoch they were sealed in.

        Key shares for the present epoch are added outside the generation (:mod:`veil.secrecy.objects.demands`), so scaling after
        a key rotation causes no rollout.
        """
        parts = wanted.parts
        template = wanted.spec["template"]
        is_same = template == live["spec"].get("template")
        is_same = is_same and bool(before.template) == (parts.template is not None)
        are_withheld = "resources" in withheld_from(live)
        has_resources = any(container.get("resources") for container in lasting(template))
        if are_withheld and not is_same and not has_resources:
            raise Forbidden(
                f"this node cannot read the resources of Workload {_full_name(parts.namespace, parts.name)}, so it cannot seal "
                "them with another template",
                hint="ask one of the namespace's home nodes, or apply the whole manifest with its resources",
            )
        return is_same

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
        return make_envelope(parts, uid=uid, body=digest, resources=resources, template=template, datasets=datasets)

    async def _await_generation(
        self, subject: str, wanted: Admitted, generation: Generation, sealed: SealedWorkload | None
    ) -> ObjectRow:
        """Waits until this node has read the generation, and the demand of ``sealed`` unless that is None."""
        kind = KINDS[wanted.parts.kind]
        row_id = wanted.parts.object_id

        def is_visible() -> bool:
            row = self._projection.object(kind, row_id)
            if row is None or row.generation < generation:
                return False
            if wanted.parts.kind == "Namespace":
                return self._namespaces.is_anchored(wanted.parts.name, wanted.spec)
            return sealed is None or self.demands.find(row_id, Epoch(sealed.epoch)) is not None

        await self._read_back.wait(f"{subject} is stored on the chain as generation {generation}", is_visible)
        row = self._projection.object(kind, row_id)
        assert row is not None
        return row

    def _is_gone(self, kind: int, row_id: ObjectId, generation: Generation) -> bool:
        row = self._projection.object(kind, row_id)
        return row is None or row.deleting or row.generation > generation

    def _homes(self, namespace: str) -> tuple[PeerId, ...]:
        """Returns the nodes that may read the sealed parts: the namespace's, or this one."""
        return (self._namespaces.homes(namespace) if namespace else ()) or (self._identity.peer_id,)

    def _with_defaults(self, wanted: Admitted, live: Obj | None) -> Admitted:
        """Fills in a Namespace's defaults.

        Without home nodes it gets this node. Automatic home nodes stay until the owner names others. Unlisted ports are open in a
        new Namespace, and an existing one keeps its setting. The same holds for hidden names.
        """
        defaults: Obj = {"homePeers": [peer_id_text(self._identity.peer_id)]}
        previous_spec = {UNLISTED: OPEN} if live is None else live.get("spec") or {}
        defaults |= {name: value for name, value in previous_spec.items() if name == UNLISTED}
        if self._hiding.hides(wanted.parts.name, wanted.spec):
            defaults[NAMES] = HIDDEN
        body = wanted.parts.body
        labels = wanted.parts.labels
        if live is not None and automatic.LABEL in (live["metadata"].get("labels") or {}):
            defaults["homePeers"] = [*map(peer_id_text, self._homes(wanted.parts.name))]
            if wanted.spec.get("homePeers", defaults["homePeers"]) != defaults["homePeers"]:
                labels = {key: value for key, value in labels.items() if key != automatic.LABEL}
        parts = replace(wanted.parts, labels=labels, body=Body(spec=defaults | (body.spec if body else {})))
        return Admitted(parts, defaults | wanted.spec)


def _lasting_outcome(wanted: Admitted, live: Obj | None) -> WorkOutcome | None:
    """Returns the outcome of a finished Job that the write has to keep; None if the write brings a new record of its own."""
    if live is None or wanted.parts.kind != "Workload":
        return None
    record = wanted.parts.steering.ended
    return None if record is not None and record != ended(live) else lasting_outcome(live, wanted.spec)


def _parts_of(obj: Obj) -> ObjectParts:
    """Returns ObjectParts with only the fields that identify a stored object."""
    metadata = metadata_of(obj)
    return ObjectParts(kind=obj["kind"], namespace=metadata.get("namespace", ""), name=metadata["name"], object_id=object_of(obj))


def _encode_body(body: Body | None) -> bytes:
    if body is None:
        return b""
    data = encode(body)
    if len(data) > BODY_MAX_BYTES:
        raise LimitExceeded(
            f"the public template takes {len(data)} bytes, BODY_MAX_BYTES is {BODY_MAX_BYTES}", hint="shorten env and args"
        )
    return data


def _full_name(namespace: str, name: str) -> str:
    return f"{namespace}/{name}" if namespace else name
