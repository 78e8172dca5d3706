"""Decides what an object's next envelope says of its notes and of its deletion.

Only a node that knows the present notes replaces them, and the registry accepts one write for each generation. So no change is
lost, and a compare-and-swap has one winner.
"""

from contextlib import suppress
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from veil.base.types import Digest, Obj, SystemClock, metadata_of, namespace_of
from veil.cluster.channel.remarks import remark
from veil.cluster.mesh.ports import Mesh
from veil.errors import Conflict, Forbidden, LimitExceeded, Unavailable, Untrusted
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.pods import is_bare
from veil.model.manifest.withheld import withheld_from
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.wire.codec import sha256
from veil.model.wire.compatibility import SHARED_METADATA
from veil.model.wire.objects import Body, Envelope
from veil.model.wire.policy import least_version_in
from veil.model.wire.steering import Steering
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.metadata.finalizers import (
    FOREGROUND,
    UNREAD,
    cascade_in,
    client_finalizers,
    deletion_grace_s,
    finalizers_of,
)
from veil.secrecy.objects.metadata.notes import ObjectNotes, notes_of, shown_digest, uid_in
from veil.secrecy.objects.metadata.owners import awaits_node, dependents_in, has_pods, owner_envelope
from veil.secrecy.objects.sealing import Homes, seal_to_homes

_CARRIED_OVER = ("notes", "held", "owned", "deleted_at", "cascade", "stopping", "grace")
_ASK_A_HOME = "ask one of the namespace's home nodes"


class NotedEnvelope(NamedTuple):
    """Holds an envelope, and the notes that it names with their sealed part if they are new."""

    envelope: Envelope
    notes: ObjectNotes | None = None
    content: bytes = b""


def carry_over_metadata(envelope: Envelope, before: Envelope | None) -> Envelope:
    """Returns ``envelope`` with what ``before`` says of notes and deletion."""
    return with_steering(envelope, **{name: getattr(before.steering, name) for name in _CARRIED_OVER}) if before else envelope


def with_steering(envelope: Envelope, **fields: object) -> Envelope:
    return replace(envelope, steering=replace(envelope.steering, **fields))


def has_only_annotations(steering: Steering) -> bool:
    """True if no deletion depends on the notes that the envelope names."""
    return bool(steering.notes) and not (steering.held or steering.owned or steering.deleted_at)


class Sharing:
    """Seals notes, and marks deletions that wait. It sends nothing."""

    def __init__(self, *, mesh: Mesh, projection: Projection, store: ObjectStore, contents: Contents) -> None:
        self._mesh = mesh
        self._projection = projection
        self._store = store
        self._contents = contents

    @property
    def _is_on(self) -> bool:
        """True if the cluster's least version shares metadata.

        An older node would delete an object in spite of its finalizers.
        """
        return SHARED_METADATA.is_in(least_version_in(self._projection.policy()))

    async def attach_notes(
        self, envelope: Envelope, notes: ObjectNotes | None, live: Obj | None, homes: Homes, *, insists: bool
    ) -> NotedEnvelope:
        """Returns ``envelope`` with ``notes``. Annotations that cannot be shared stay here, unless the client ``insists``.

        Raises Forbidden, Conflict, LimitExceeded.
        """
        if notes is None:
            return NotedEnvelope(envelope)
        steering = envelope.steering
        before = notes_of(live) if live else ObjectNotes()
        affects_deletion = (client_finalizers(notes.finalizers), notes.references) != (
            client_finalizers(before.finalizers),
            before.references,
        )
        if steering.cascade and steering.cascade not in notes.finalizers:
            envelope = with_steering(envelope, cascade="")
        if steering.deleted_at and not client_finalizers(notes.finalizers):
            envelope = with_steering(envelope, held=False)  # also without a key, or lost notes would keep the object for good
        if not (self._is_on or steering.notes):
            if affects_deletion or insists:
                remark(
                    "only this node has the annotations, and finalizers and ownerReferences have no effect, until a vote or "
                    f"an administrator runs `veil policy set --least-version {SHARED_METADATA.version}`"
                )
            return NotedEnvelope(envelope)
        if steering.notes and live and shown_digest(live["metadata"]) != steering.notes:
            if envelope.steering != steering:
                return NotedEnvelope(envelope)
            if not await self._may_replace_unread(envelope, homes, insists=insists or affects_deletion):
                return NotedEnvelope(envelope)
        try:
            return self._seal_notes(envelope, notes, before, homes)
        except LimitExceeded as error:
            if affects_deletion or insists:
                raise LimitExceeded(f"the metadata is too large: {error.message}", hint="shorten the annotations") from error
            remark(f"only this node has the annotations: {error.message}")
            return NotedEnvelope(envelope)

    async def _may_replace_unread(self, envelope: Envelope, homes: Homes, *, insists: bool) -> bool:
        """True if this node may replace notes that it cannot read: it is a home node, and no present home node has their key."""
        subject = f"the present annotations, finalizers and owners of {envelope.kind} {self._projection.names.name_of(envelope)}"
        if self._mesh.peer_id in homes.peers:
            with suppress(Unavailable, Untrusted):
                if (await self._contents.readers(envelope, Digest(envelope.steering.notes))).isdisjoint(homes.peers):
                    return True
                if await self._contents.notes(envelope) is not None:
                    raise Conflict.overtaken(f"this node does not show {subject} yet", hint="try again in a moment")
        if insists:
            raise Forbidden(f"this node cannot read {subject}, so it cannot change them", hint=_ASK_A_HOME)
        remark(f"only this node has your annotations, because it cannot read {subject}: {_ASK_A_HOME}")
        return False

    def _seal_notes(self, envelope: Envelope, notes: ObjectNotes, before: ObjectNotes, homes: Homes) -> NotedEnvelope:
        owners = {
            uid: owner
            for uid, owner in notes.owners.items()
            if uid in before.owners or owner_envelope(owner, envelope.namespace, self._projection)
        }
        for reference in notes.references:
            if uid_in(reference) not in owners and reference not in before.references:
                owner_name = f"{reference.get('kind', 'object')} {reference.get('name', '')}"
                remark(
                    f"metadata.ownerReferences: this namespace has no {owner_name} with that "
                    f"uid that can own objects, so {self._projection.names.name_of(envelope)} stays until you delete it"
                )
        notes = replace(notes, owners=owners, finalizers=[name for name in notes.finalizers if name != UNREAD])
        content = seal_to_homes(Body(spec=msgspec.to_builtins(notes)), "template", envelope.object_id, homes)
        held = bool(client_finalizers(notes.finalizers))
        return NotedEnvelope(with_steering(envelope, notes=sha256(content), held=held, owned=bool(owners)), notes, content)

    def mark_deleted(self, envelope: Envelope, obj: Obj, cascade: str, grace_s: int | None = None) -> Envelope | None:
        """Returns the envelope of an object whose deletion has to wait; None if the registry can delete it now."""
        steering = envelope.steering
        now_s = int(SystemClock().now_s())
        must_wait = steering.held or awaits_node(obj, steering, self._store, now_s)
        if is_once(obj) and (grace_s is not None or not steering.deleted_at):
            envelope = with_steering(envelope, grace=deletion_grace_s(obj, grace_s))
        if steering.deleted_at:
            return envelope if must_wait or steering.cascade else None
        cascade = cascade or cascade_in(finalizers_of(obj))
        if cascade and not self._has_dependents(obj, with_pods=cascade == FOREGROUND):
            cascade = ""
        if not (must_wait or cascade) or self._has_contents(envelope):
            return None
        stopping = envelope.kind == "Workload" and (cascade == FOREGROUND or (is_bare(obj["spec"]) and not steering.ended))
        return with_steering(envelope, deleted_at=now_s, cascade=cascade, stopping=stopping and not is_once(obj))

    def _has_contents(self, envelope: Envelope) -> bool:
        """True for a Namespace that still has objects.

        Its deletion must fail now, and not happen later when it is empty by chance.
        """
        rows = self._projection.objects() if envelope.kind == "Namespace" else ()
        return sum(namespace_of(row.object_id) == namespace_of(envelope.object_id) for row in rows) > 1

    def _has_dependents(self, obj: Obj, *, with_pods: bool) -> bool:
        """True if the object has dependents, or if this node cannot tell."""
        metadata = metadata_of(obj)
        if obj["kind"] == "Namespace":
            return False
        if with_pods and self._is_on and obj["kind"] == "Workload" and (withheld_from(obj) or has_pods(obj, self._store)):
            return True
        dependents = dependents_in(metadata["namespace"], self._store, self._projection)
        return dependents is None or metadata["uid"] in dependents
