"""Decides what an object's next envelope says of its notes and of its deletion.

Only a node that knows the present notes replaces them, and the registry accepts one write for each generation. So no change is
lost, and a compare-and-swap has one winner.
"""

from contextlib import suppress
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from veil.channel.remarks import remark
from veil.errors import Conflict, Forbidden, LimitExceeded, Unavailable, Untrusted
from veil.manifest.kubernetes.once import is_once
from veil.manifest.kubernetes.pods import is_bare
from veil.manifest.withheld import withheld_from
from veil.mesh.ports import Mesh
from veil.objects.contents import Contents
from veil.objects.metadata.finalizers import FOREGROUND, UNREAD, cascade_in, deletion_grace_s, finalizers_of, of_programs
from veil.objects.metadata.notes import ObjectNotes, notes_of, shown_digest, uid_in
from veil.objects.metadata.owners import awaits_node, dependents_in, has_pods, living
from veil.objects.sealing import Homes, seal_to_homes
from veil.store.objects import ObjectStore
from veil.store.projection import Projection
from veil.types import Digest, Obj, SystemClock, metadata_of, namespace_of
from veil.wire.codec import sha256
from veil.wire.compatibility import SHARED_METADATA
from veil.wire.objects import Body, Envelope
from veil.wire.policy import least_version_in
from veil.wire.steering import Steering

_KEPT = ("notes", "held", "owned", "deleted_at", "cascade", "stopping", "grace")
_ASK_A_HOME = "ask one of the namespace's home nodes"


class NotedEnvelope(NamedTuple):
    """Holds an envelope, and the notes that it names with their sealed part if they are new."""

    envelope: Envelope
    notes: ObjectNotes | None = None
    content: bytes = b""


def carried_over(envelope: Envelope, before: Envelope | None) -> Envelope:
    """Returns ``envelope`` with what ``before`` says of notes and deletion."""
    return steered(envelope, **{name: getattr(before.steering, name) for name in _KEPT}) if before else envelope


def steered(envelope: Envelope, **fields: object) -> Envelope:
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
        """An older node would delete an object in spite of its finalizers."""
        return SHARED_METADATA.is_in(least_version_in(self._projection.policy()))

    async def noted(
        self, envelope: Envelope, notes: ObjectNotes | None, live: Obj | None, homes: Homes, *, insists: bool
    ) -> NotedEnvelope:
        """Returns ``envelope`` with ``notes``. Annotations that cannot be shared stay here, unless the client ``insists``.

        Raises Forbidden, Conflict, LimitExceeded.
        """
        if notes is None:
            return NotedEnvelope(envelope)
        steering, before = envelope.steering, notes_of(live) if live else ObjectNotes()
        guards = (of_programs(notes.finalizers), notes.references) != (of_programs(before.finalizers), before.references)
        if steering.cascade and steering.cascade not in notes.finalizers:
            envelope = steered(envelope, cascade="")
        if steering.deleted_at and not of_programs(notes.finalizers):
            envelope = steered(envelope, held=False)  # also without a key, or lost notes would keep the object for good
        if not (self._is_on or steering.notes):
            if guards or insists:
                remark(
                    "only this node has the annotations, and finalizers and ownerReferences have no effect, until an "
                    f"administrator runs `veil policy set --least-version {SHARED_METADATA.version}`"
                )
            return NotedEnvelope(envelope)
        if steering.notes and live and shown_digest(live["metadata"]) != steering.notes:
            if envelope.steering != steering:
                return NotedEnvelope(envelope)
            if not await self._may_replace_unread(envelope, homes, insists=insists or guards):
                return NotedEnvelope(envelope)
        try:
            return self._sealed(envelope, notes, before, homes)
        except LimitExceeded as error:
            if guards or insists:
                raise LimitExceeded(f"the metadata is too large: {error.message}", hint="shorten the annotations") from error
            remark(f"only this node has the annotations: {error.message}")
            return NotedEnvelope(envelope)

    async def _may_replace_unread(self, envelope: Envelope, homes: Homes, *, insists: bool) -> bool:
        """True on a home node if none of the present ones has a key."""
        what = f"the present annotations, finalizers and owners of {envelope.kind} {envelope.name}"
        if self._mesh.peer_id in homes.peers:
            with suppress(Unavailable, Untrusted):
                if (await self._contents.readers(envelope, Digest(envelope.steering.notes))).isdisjoint(homes.peers):
                    return True
                if await self._contents.notes(envelope) is not None:
                    raise Conflict.overtaken(f"this node does not show {what} yet", hint="try again in a moment")
        if insists:
            raise Forbidden(f"this node cannot read {what}, so it cannot change them", hint=_ASK_A_HOME)
        remark(f"only this node has your annotations, because it cannot read {what}: {_ASK_A_HOME}")
        return False

    def _sealed(self, envelope: Envelope, notes: ObjectNotes, before: ObjectNotes, homes: Homes) -> NotedEnvelope:
        owners = {
            uid: owner
            for uid, owner in notes.owners.items()
            if uid in before.owners or living(owner, envelope.namespace, self._projection)
        }
        for one in (one for one in notes.references if uid_in(one) not in owners and one not in before.references):
            remark(
                f"metadata.ownerReferences: this namespace has no {one.get('kind', 'object')} {one.get('name', '')} with that "
                f"uid that can own objects, so {envelope.name} stays until you delete it"
            )
        notes = replace(notes, owners=owners, finalizers=[name for name in notes.finalizers if name != UNREAD])
        content = seal_to_homes(Body(spec=msgspec.to_builtins(notes)), "template", envelope.object_id, homes)
        held = bool(of_programs(notes.finalizers))
        return NotedEnvelope(steered(envelope, notes=sha256(content), held=held, owned=bool(owners)), notes, content)

    def marked(self, envelope: Envelope, obj: Obj, cascade: str, grace_s: int | None = None) -> Envelope | None:
        """Returns the envelope of an object whose deletion has to wait; None if the registry can delete it now."""
        steering, now_s = envelope.steering, int(SystemClock().now_s())
        is_held = steering.held or awaits_node(obj, steering, self._store, now_s)
        if is_once(obj) and (grace_s is not None or not steering.deleted_at):
            envelope = steered(envelope, grace=deletion_grace_s(obj, grace_s))
        if steering.deleted_at:
            return envelope if is_held or steering.cascade else None
        cascade = cascade or cascade_in(finalizers_of(obj))
        if cascade and not self._has_dependents(obj, with_pods=cascade == FOREGROUND):
            cascade = ""
        if not (is_held or cascade) or self._has_contents(envelope):
            return None
        stopping = envelope.kind == "Workload" and (cascade == FOREGROUND or (is_bare(obj["spec"]) and not steering.ended))
        return steered(envelope, deleted_at=now_s, cascade=cascade, stopping=stopping and not is_once(obj))

    def _has_contents(self, envelope: Envelope) -> bool:
        """True for a Namespace whose deletion the registry refuses. It must not linger, to end when it is empty by chance."""
        rows = self._projection.objects() if envelope.kind == "Namespace" else ()
        return sum(namespace_of(row.object_id) == namespace_of(envelope.object_id) for row in rows) > 1

    def _has_dependents(self, obj: Obj, *, with_pods: bool) -> bool:
        """True unless this node knows of none."""
        metadata = metadata_of(obj)
        if obj["kind"] == "Namespace":
            return False
        if with_pods and self._is_on and obj["kind"] == "Workload" and (withheld_from(obj) or has_pods(obj, self._store)):
            return True
        found = dependents_in(metadata["namespace"], self._store, self._projection)
        return found is None or metadata["uid"] in found
