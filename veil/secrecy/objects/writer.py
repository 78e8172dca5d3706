"""Writes a valid object, or a node's cordon, to the chain: seals it, stores its parts on other members, signs, and waits.

The order of the steps makes a write safe. Contents are on another member before the chain names them. An update is anchored
before its demand, because the demand of a refused update would replace the valid one. A new object has no demand yet, so both are
sent together. A change that leaves the template alone keeps its sealed parts, and with them its demand: scaling needs no new
ciphertext and no key.

This module keeps that order. The steps themselves are in :mod:`veil.secrecy.objects.writing`.
"""

import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from msgspec import structs

from veil.base.identity import Identity
from veil.base.types import Generation, Obj, ObjectId, PeerId, SystemRandom
from veil.cluster.chain.ports import Objects, Registry
from veil.cluster.channel.remarks import remark
from veil.cluster.mesh.ports import Mesh
from veil.model.manifest.finalizers.by_kind import finalizer_bits
from veil.model.manifest.references import Objects as Contents
from veil.model.rollout.finished import runs_again
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.aliases import NameKey
from veil.model.wire.codec import sha256
from veil.model.wire.compatibility import ReleaseFeature
from veil.model.wire.objects import KINDS, DemandEnvelope, Envelope, Resources, namespace_id, read_envelope
from veil.model.wire.policy import seals_by_default
from veil.secrecy.access.access import Access
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.announcing import Announcing
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.contents import Contents as SealedParts
from veil.secrecy.objects.copies import Copies
from veil.secrecy.objects.demands import Demands, HasRun
from veil.secrecy.objects.enveloping import Enveloping
from veil.secrecy.objects.metadata.notes import ObjectNotes, notes_of, shown_digest
from veil.secrecy.objects.metadata.sharing import Sharing
from veil.secrecy.objects.names.anchoring import KeyAnchoring
from veil.secrecy.objects.names.errors import names_in_errors
from veil.secrecy.objects.names.hiding import NAMES, Hiding, with_alias
from veil.secrecy.objects.names.keys import NameKeys
from veil.secrecy.objects.namespaces import Namespaces
from veil.secrecy.objects.outcomes import SILENCE_MAX_S, ReadBack, before_sending, while_sending
from veil.secrecy.objects.public_view import read_public
from veil.secrecy.objects.restrictions.writing import RestrictionWriter
from veil.secrecy.objects.sealing import EpochKeys, Homes, SealedWorkload
from veil.secrecy.objects.split import ObjectParts
from veil.secrecy.objects.writing.cordon import set_cordon
from veil.secrecy.objects.writing.current import CurrentObject, read_current, subject_of
from veil.secrecy.objects.writing.deletion import ObjectDeletion
from veil.secrecy.objects.writing.encoding import EncodedObject, ObjectEncoder, outcome_to_keep
from veil.secrecy.objects.writing.namespace_defaults import with_namespace_defaults
from veil.secrecy.objects.writing.readers import ObjectReaders
from veil.secrecy.objects.writing.secret_parts import BuildsOf, WorkloadSealer
from veil.secrecy.objects.writing.steering import SteeringWriter
from veil.secrecy.objects.writing.transactions import ObjectTransactions
from veil.secrecy.objects.writing.written import store_with_record, written_object

log = logging.getLogger(__name__)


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
    has_run: HasRun = lambda *template: False
    builds: BuildsOf = _no_builds
    """Returns what a template's tags stand for (:mod:`veil.host.agent.plan.builds`)."""
    next_generation: Callable[[ObjectRow], int] = lambda row: row.generation + 1
    """Returns the generation that an object's next change gets; a state channel skips some."""


@dataclass(frozen=True, slots=True)
class _PreparedWrite:
    """Holds an object's next generation before any of it is sent."""

    wanted: Admitted
    """What was admitted, with its defaults, its alias and the digests of its images."""
    readers: Homes
    sealed: SealedWorkload | None
    """None if the object has no resources, or keeps its sealed parts."""
    encoded: EncodedObject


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
        random = SystemRandom()
        contents = SealedParts(mesh, identity, projection)
        sharing = Sharing(mesh=mesh, projection=projection, store=store, contents=contents)
        self._identity = identity
        self._chain = chain
        self._objects = objects or chain
        self._projection = projection
        self._store = store
        self._announcing = Announcing(mesh, chain, concerned=lookups.concerned)
        self._read_back = ReadBack(chain, projection, silence_s=silence_max_s)
        self._namespaces = Namespaces(chain, projection, contents, self._read_back)
        self._readers = ObjectReaders(identity.peer_id, self._namespaces, projection)
        self._enveloping = Enveloping(projection, mesh, random)
        self._hiding = Hiding(
            operator=chain.operator, mesh=mesh, projection=projection, contents=contents, keys=lookups.name_keys
        )
        self.copies = Copies(mesh, random)
        """The copies of contents, for the node's loop that completes them."""
        self.demands = Demands(
            identity=identity,
            objects=self._objects,
            mesh=mesh,
            projection=projection,
            copies=self.copies,
            acting=lookups.acting,
            has_run=lookups.has_run,
        )
        """The Demand objects, for the node's loop that completes missing ones."""
        self._sealer = WorkloadSealer(
            keys=lookups.keys,
            builds=lookups.builds,
            mesh=mesh,
            store=store,
            enveloping=self._enveloping,
            access=Access(projection),
            acting=lookups.acting,
        )
        self._encoder = ObjectEncoder(
            chain=chain,
            projection=projection,
            random=random,
            enveloping=self._enveloping,
            hiding=self._hiding,
            sharing=sharing,
            readers=self._readers,
            next_generation=lookups.next_generation,
        )
        self._transactions = ObjectTransactions(
            objects=self._objects,
            projection=projection,
            demands=self.demands,
            namespaces=self._namespaces,
            read_back=self._read_back,
        )
        self._steering = SteeringWriter(
            chain=chain,
            objects=self._objects,
            mesh=mesh,
            projection=projection,
            store=store,
            readers=self._readers,
            sharing=sharing,
            encoder=self._encoder,
            copies=self.copies,
            announcing=self._announcing,
            read_back=self._read_back,
        )
        self._deletion = ObjectDeletion(
            chain=chain,
            objects=self._objects,
            projection=projection,
            steering=self._steering,
            demands=self.demands,
            announcing=self._announcing,
            read_back=self._read_back,
        )
        self.name_keys = KeyAnchoring(
            peer=identity.peer_id,
            chain=chain,
            projection=projection,
            store=store,
            keys=lookups.name_keys,
            write=self._steering.write,
        )
        """The namespaces' name keys, for the node's loop that seals them to new home nodes."""
        self.restrictions = RestrictionWriter(
            identity=identity,
            chain=chain,
            objects=self._objects,
            projection=projection,
            store=store,
            access=Access(projection),
            contents=contents,
            enveloping=self._enveloping,
            read_back=self._read_back,
            apply=self.apply,
        )
        """What was taken out of Namespaces during a standstill, for the node's loop that brings it onto the chain."""

    def seals_by_default(self) -> bool:
        return seals_by_default(self._projection.policy())

    def hides_names(self, namespace: str) -> bool:
        return bool(self._projection.names.fingerprint(namespace_id(namespace)))

    def public_name(self, kind: str, namespace: str, name: str) -> str:
        return self._projection.names.public_name(kind, namespace, name)

    def has(self, feature: ReleaseFeature) -> bool:
        return self._enveloping.has(feature)

    def check(self, wanted: Admitted, live: Obj | None) -> None:
        """Checks that the stored form has room for an object, see :class:`veil.api.ports.ObjectWriter`."""
        self._enveloping.check(wanted, live)
        outcome_to_keep(wanted, live)
        if wanted.parts.kind == "Namespace":
            self._hiding.hides(wanted.parts.name, wanted.spec)

    def require_blocks(self) -> None:
        """Raises ChainStands during a standstill."""
        if (standstill := self._chain.standstill) is not None:
            raise standstill.refusal()

    # a whole object

    async def apply(self, wanted: Admitted, live: Obj | None, on_sending: Callable[[], object] = lambda: None) -> Obj:
        """Anchors an object, see :class:`veil.api.ports.ObjectWriter`. ``on_sending`` can start writes for the same block.

        Raises FheUnavailable when an older cluster has no epoch to seal for, MeshUnavailable when no other member can
        keep a copy (nothing is sent then), DeadlineExceeded while it is not known whether the chain accepts it, NotSeenYet when
        the chain has it and this node lags behind.
        """
        wanted = self._with_defaults(wanted, live)
        subject = subject_of(wanted.parts)
        registry_change = None
        if wanted.parts.kind == "Namespace":
            if live is not None:
                if (standstill := self._chain.standstill) is not None:
                    return await self.restrictions.restrict(wanted, live, standstill)
                wanted = self.restrictions.including(wanted, live)
            registry_change = self._namespaces.change_for(wanted.parts.name, wanted.spec, (live or {}).get("spec") or {})
        with before_sending(subject):
            name_key = await self._name_key(wanted, live)
        wanted = self._under_alias(wanted, name_key)
        parts = wanted.parts
        current = read_current(self._projection, parts, live)

        # The contents get to another member first,
        with before_sending(subject):
            write = await self._prepare(wanted, current, name_key)
            await self.copies.keep(write.encoded.contents, write.readers.peers)

        # then the chain names them,
        data = write.encoded.envelope.data
        expected = current.row.generation if current.row else Generation(0)
        finalizers = finalizer_bits(parts.kind, wanted.spec)
        with names_in_errors(parts.namespace, parts.name, parts.object_id):
            if registry_change is not None and current.envelope is not None:
                with before_sending(subject):
                    await self._namespaces.revoke(registry_change, current.envelope)
            on_sending()
            with while_sending(subject):
                generation, has_demand = await self._anchor(parts, expected, data, write.sealed, finalizers)
            self._announcing.announce_block(parts.object_id)
            if registry_change is not None:
                await self._namespaces.anchor(registry_change, read_envelope(data))

        # and the write is done once this node has read it there.
        row = await self._transactions.await_generation(subject, wanted, generation, write.sealed if has_demand else None)
        log.info("anchored %s, generation %d", subject, generation)
        return await self._finish(write, live, row, generation)

    async def _anchor(
        self, parts: ObjectParts, expected: Generation, data: bytes, sealed: SealedWorkload | None, finalizers: int
    ) -> tuple[Generation, bool]:
        """Anchors the object, and the demand in ``sealed`` if there is one. Returns the generation, and whether a demand was."""
        kind = KINDS[parts.kind]
        row_id = parts.object_id
        if sealed is None or sealed.demand is None:
            return await self._objects.apply_object(kind, row_id, expected, data, finalizers=finalizers), False
        demand = DemandEnvelope(
            object_id=row_id, epoch=sealed.epoch, resources=sealed.resources_digest, demand=sha256(sealed.demand)
        )
        if not expected:  # a new object has no valid demand to lose
            return await self._transactions.create_with_demand(kind, row_id, data, demand)
        generation = await self._objects.apply_object(kind, row_id, expected, data)
        return generation, await self._transactions.add_demand(demand)

    async def _prepare(self, wanted: Admitted, current: CurrentObject, name_key: NameKey | None) -> _PreparedWrite:
        """Checks, seals and encodes an object. What can be refused cheaply is refused before the sealing."""
        live = current.live
        if wanted.parts.kind == "Namespace":
            self.require_blocks()  # before copies wait for silent members
        self._enveloping.check(wanted, live)
        outcome_to_keep(wanted, live)  # raises for a change that a finished Job does not allow
        wanted = await self._sealer.with_builds(wanted, live, current.envelope)
        self._announcing.announce_write(wanted.parts.object_id)
        readers = self._readers.of_sealed_parts(wanted.parts)
        self.copies.receivers(readers.peers)  # fails early if no member can keep a copy
        sealed = await self._sealer.seal(wanted, live, current.envelope, readers)
        encoded = await self._encoder.encode(wanted, current, sealed, name_key, readers)
        return _PreparedWrite(wanted, readers, sealed, encoded)

    async def _finish(self, write: _PreparedWrite, live: Obj | None, row: ObjectRow, generation: Generation) -> Obj:
        """Returns the object that was anchored. A Namespace's notes and name key are first sealed to its present home nodes."""
        parts = write.wanted.parts
        spec = write.wanted.spec
        if live is not None and parts.kind == "Workload" and runs_again(live, spec):
            remark(f"Job {parts.name} had finished, and runs again because its pod template has changed")
        written = written_object(write.wanted, live, write.encoded, row, generation, is_sealed_anew=write.sealed is not None)
        steering = write.encoded.read_envelope().steering
        if steering.ended != parts.steering.ended:
            store_with_record(self._store, written)
        if parts.kind != "Namespace":
            return written
        if steering.notes and shown_digest(written["metadata"]) == steering.notes:
            has_moved = live is not None and not write.encoded.notes and live["spec"].get("homePeers") != spec["homePeers"]
            # A new namespace's first envelope names its life, so the notes were sealed before that name was known.
            if has_moved or self._projection.life(parts.object_id).name != write.readers.life:
                written = await self.annotate(written, notes_of(written))
        return await self.name_keys.seal_to_homes(written)

    def _with_defaults(self, wanted: Admitted, live: Obj | None) -> Admitted:
        """Fills in and checks a Namespace's home nodes and settings. An object of another kind stays as it is."""
        if wanted.parts.kind != "Namespace":
            return wanted
        wanted = with_namespace_defaults(wanted, live, self._readers, self._hiding)
        self._namespaces.check(wanted.spec)
        return wanted

    async def _name_key(self, wanted: Admitted, live: Obj | None) -> NameKey | None:
        """Returns the key that hides the object's name and labels; None if they are public, or if the write can do without."""
        parts = wanted.parts
        if parts.kind == "Namespace" and live is None:
            return await self._hiding.first_key(parts.name, wanted.spec)
        if not self._hiding.needs_key(parts, live):
            return None
        return await self.name_keys.require(parts.namespace or parts.name)

    def _under_alias(self, wanted: Admitted, name_key: NameKey | None) -> Admitted:
        """Gives the object its alias, and remembers the name behind it."""
        wanted = with_alias(wanted, name_key)
        if wanted.parts.alias not in ("", wanted.parts.name):
            self._projection.names.learn(wanted.parts.object_id, wanted.parts.name)
        return wanted

    async def preview(self, wanted: Admitted, live: Obj | None, assumed_names: str = "") -> Obj | None:
        """Encodes an object as :meth:`apply` does, and reads it without a key. See :class:`veil.api.ports.ObjectWriter`."""
        wanted = self._with_defaults(wanted, live)
        if wanted.parts.kind == "Namespace":
            assumed_names = wanted.spec.get(NAMES, "")
        name_key = await self._hiding.preview_key(wanted.parts, live, assumed_names)
        wanted = with_alias(wanted, name_key)
        current = read_current(self._projection, wanted.parts, live)
        if wanted.parts.template is None:  # the digests of its images are public too
            wanted = await self._sealer.with_builds(wanted, live, current.envelope)
        readers = self._readers.of_sealed_parts(wanted.parts)
        sealed = await self._sealer.seal(wanted, live, current.envelope, readers, with_demand=False)
        encoded = await self._encoder.encode(wanted, current, sealed, name_key, readers)
        return read_public(encoded.envelope.data, {sha256(content): content for content in encoded.contents})

    async def create_without_template(self, envelope: Envelope, resources: Resources) -> None:
        """Anchors a new workload that has only ``resources``, and that the API never shows. Raises as :meth:`apply` does."""
        parts = ObjectParts(
            kind=envelope.kind,
            namespace=envelope.namespace,
            name=envelope.name,
            object_id=envelope.object_id,
            resources=resources,
        )
        readers = self._readers.of_sealed_parts(parts)
        sealed = await self._sealer.seal_resources(parts, envelope.organisations, readers)
        self._announcing.announce_write(parts.object_id)
        await self.copies.keep(sealed.contents, readers.peers)
        envelope = structs.replace(envelope, resources=sealed.resources_digest, unshared=sealed.is_unshared)
        data, _ = await self._enveloping.write(envelope, None)
        await self._anchor(parts, Generation(0), data, sealed, 0)
        self._announcing.announce_block(parts.object_id)

    # smaller changes, see :class:`veil.api.ports.ObjectWriter`

    async def annotate(self, live: Obj, notes: ObjectNotes, *, insists: bool = False) -> Obj:
        return await self._steering.annotate(live, notes, insists=insists)

    async def defer(self, obj: Obj, cascade: str, grace_s: int | None = None) -> Obj | None:
        return await self._steering.defer(obj, cascade, grace_s)

    async def cancel_deletion(self, obj: Obj) -> bool:
        return await self._steering.cancel_deletion(obj)

    async def delete(self, obj: Obj, *, waits: bool = False) -> bool:
        return await self._deletion.delete(obj, waits=waits)

    async def release(self, obj: Obj) -> None:
        await self._deletion.release(obj)

    async def cordon(self, node: Obj, *, unschedulable: bool) -> None:
        await set_cordon(
            node,
            unschedulable=unschedulable,
            own_peer=self._identity.peer_id,
            chain=self._chain,
            projection=self._projection,
            read_back=self._read_back,
        )
