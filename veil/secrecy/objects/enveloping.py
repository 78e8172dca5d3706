"""Makes the bytes of an object's next envelope and annex, in the form that the cluster reads."""

from collections.abc import Collection, Sequence

from msgspec.structs import replace

from veil.base.types import Obj, PeerId, Random, namespace_of
from veil.cluster.mesh.ports import Mesh
from veil.errors import FieldError, ManifestInvalid, MeshUnavailable
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.envelope_room import require_released_room, require_room_for_alias, require_room_for_rules, rules_gained
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.values import organisations
from veil.model.manifest.withheld import withheld_from
from veil.model.store.organisations import organisations_for, organisations_of_namespace
from veil.model.store.projection import Projection
from veil.model.wire import compatibility
from veil.model.wire.claims import sealed_size
from veil.model.wire.codec import encode, sha256
from veil.model.wire.forms import WrittenEnvelope, write_envelope
from veil.model.wire.needs import GpuWish
from veil.model.wire.objects import ENVELOPE_MAX_BYTES, Annex, Envelope, namespace_id
from veil.model.wire.policy import least_version_in, reads_extensible
from veil.model.wire.steering import SHORT_PLACE_CHARS, is_at, place_of
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.contents import fetch_annex

SALT_BYTES = 16


class Enveloping:
    """Chooses an envelope's form by the cluster's policy, and preserves the fields that newer releases wrote into it."""

    def __init__(self, projection: Projection, mesh: Mesh, random: Random) -> None:
        self._projection = projection
        self._mesh = mesh
        self._random = random

    @property
    def extensible(self) -> bool:
        """True if the cluster reads the extensible forms."""
        return reads_extensible(self._projection.policy())

    def has(self, feature: compatibility.ReleaseFeature) -> bool:
        """True if the cluster's least version has ``feature``."""
        return feature.is_in(least_version_in(self._projection.policy()))

    def check(self, wanted: Admitted, live: Obj | None) -> None:
        """Raises ManifestInvalid if the cluster's envelope form cannot hold the object.

        Raises MeshUnavailable if this node lacks the annex, because a write would lose the lists in it.
        """
        parts = wanted.parts
        if "labels" in withheld_from(live):
            raise MeshUnavailable(
                f"the labels of {parts.kind} {parts.name} are in a content that this node lacks: a change would lose them",
                hint="try again when more members are back; if none has it, apply the object under a new name",
            )
        has_changed = live is None or (wanted.spec, parts.labels) != (live.get("spec"), live["metadata"].get("labels", {}))
        if not has_changed:
            return
        metadata = {"name": parts.name, "namespace": parts.namespace, "labels": parts.labels}
        obj = {"kind": parts.kind, "metadata": metadata, "spec": wanted.spec}
        if organisations.named_in(obj) and not organisations.named_in(live):
            self._require(compatibility.NAMED_ORGANISATIONS, organisations.FIELD)
        if is_once(obj):
            self._require(compatibility.SINGLE_RUNS, "once")
        if new_rules := rules_gained(obj, live):
            self._require(compatibility.PLACEMENT_RULES, " and ".join(new_rules))
        work = wanted.spec["workload"]["spec"] if parts.kind == "CronJob" else wanted.spec
        if work.get("everyNode") and is_to_end(work):
            self._require(compatibility.EVERY_NODE_WORK, "everyNode for work that ends")
        if "uplink" in (wanted.spec.get("template") or ()):
            self._require(compatibility.UPLINKS, "uplink")
        if parts.resources is not None and parts.resources.gpu != GpuWish():
            self._require(compatibility.GPU_WISHES, "gpuModel, gpuMemory and other GPUs than nvidia.com/gpu")
        if self._projection.names.fingerprint(namespace_id(parts.namespace)):
            require_room_for_alias(obj)
        else:
            require_room_for_rules(obj)
        if not self.extensible and parts.steering.origin is None:
            require_released_room(obj)

    def _require(self, feature: compatibility.ReleaseFeature, fields: str) -> None:
        if not self.has(feature):
            since = feature.version
            raise ManifestInvalid(
                [FieldError("", f"the cluster allows nodes before {since}, which do not know {fields}")],
                hint=compatibility.least_version_hint(since),
            )

    def widens(self, before: Envelope, listed: Collection[bytes]) -> bool:
        """True if all organisations that may run the workload now still may once it names ``listed``."""
        present = organisations_for(self._projection, before)
        wanted = listed or organisations_of_namespace(self._projection, namespace_of(before.object_id))
        return before.kind == "Workload" and (not wanted or (bool(present) and set(present) <= set(wanted)))

    def with_wider_list(self, envelope: Envelope, before: Envelope) -> Envelope:
        """Returns a workload's envelope with a widened list in its steering, so that its replicas keep running."""
        listed = envelope.organisations
        if listed == before.organisations or not self.has(compatibility.WORK_AT_HOME) or not self.widens(before, listed):
            return envelope
        steering = replace(envelope.steering, organisations=listed, unlisted=not listed)
        widened = replace(envelope, organisations=before.organisations, steering=steering)
        return widened if _fits(widened) else envelope

    def with_size(self, claim: Envelope, size_bytes: int) -> Envelope:
        """Returns a claim's envelope with the size for its node. Without room for it, the size travels with templates alone."""
        node = next((peer for peer in self._projection.members() if is_at(claim.steering.place(0), peer)), None)
        if node is None or not (self.extensible or claim.steering.origin):
            return claim
        sized_claim = replace(claim, steering=replace(claim.steering, size=sealed_size(node, size_bytes)))
        return sized_claim if _fits(sized_claim) else claim

    def _carries_once(self, envelope: Envelope) -> bool:
        """True if the envelope may have ``once``. The record of the work's end has priority if only one of them fits."""
        return self.has(compatibility.SINGLE_RUNS) and (envelope.steering.ended is None or _fits(envelope))

    async def write(self, envelope: Envelope, before: Envelope | None) -> WrittenEnvelope:
        """Returns the bytes of ``envelope``, which follows ``before``. Raises InvalidInput, MeshUnavailable, Untrusted.

        If the annex's lists are unchanged, its blob is reused, so that no node waits for a new one after a change of replicas.
        A claim with an origin is extensible in every cluster, because no older node is meant to read it.
        """
        steering = envelope.steering
        extensible = self.extensible or steering.origin is not None
        if steering.once and not self._carries_once(envelope):
            steering = replace(steering, once=False)
        if steering.to_end and not (extensible and _fits(envelope)):
            steering = replace(steering, to_end=False)
        if extensible and any(steering.places):
            peers = [row.peer for row in self._projection.nodes() if row.proven]
            steering = replace(steering, places=tuple(_expand_place(place, peers) for place in steering.places))
        if before is not None:
            envelope = replace(envelope, unknown=before.unknown)
            steering = replace(steering, unknown=before.steering.unknown)
        envelope = replace(envelope, steering=steering)
        annex = await fetch_annex(self._mesh, before) if before is not None else None
        if annex is not None and before is not None:
            written = write_envelope(envelope, annex, extensible=extensible)
            if sha256(written.annex) == before.annex:
                return written
        blank = annex or Annex(object_id=envelope.object_id)
        return write_envelope(envelope, replace(blank, salt=self._random.bytes(SALT_BYTES)), extensible=extensible)


def _fits(envelope: Envelope) -> bool:
    return len(encode(replace(envelope, labels={}, annex=bytes(32)))) <= ENVELOPE_MAX_BYTES


def _expand_place(place: str, peers: Sequence[PeerId]) -> str:
    """Expands a short place to a long one, if it matches exactly one of ``peers``."""
    matches = [peer for peer in peers if is_at(place, peer)] if len(place) == SHORT_PLACE_CHARS else []
    return place_of(matches[0]) if len(matches) == 1 else place
