"""Decides what a write puts on the chain in place of an object's name and labels. It sends nothing."""

from contextlib import suppress
from dataclasses import dataclass, replace

from msgspec import structs

from veil.base.types import Address, Digest, Obj, namespace_of
from veil.cluster.channel.remarks import remark
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.errors import Conflict, FieldError, ManifestInvalid, MeshUnavailable, Unavailable, Untrusted
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.references import references
from veil.model.manifest.withheld import withheld_from
from veil.model.store.deleted_claims import deleted_claims
from veil.model.store.projection import Projection
from veil.model.wire.aliases import NameKey, is_alias
from veil.model.wire.claims import claim_name
from veil.model.wire.codec import sha256
from veil.model.wire.compatibility import HIDDEN_NAMES, least_version_hint
from veil.model.wire.objects import KINDS, Envelope, SealedName, namespace_id, object_id
from veil.model.wire.policy import least_version_in
from veil.model.wire.sealed import new_content_key
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.metadata.sharing import with_steering
from veil.secrecy.objects.names.keys import NameKeys, seal_key
from veil.secrecy.objects.names.sealed_name import UNREAD_LABELS, open_name, public_labels, seal_name
from veil.secrecy.objects.sealing import Homes
from veil.secrecy.objects.split import ObjectParts

NAMES = "names"
HIDDEN = "Hidden"
PUBLIC = "Public"
"""The field of a Namespace's spec, and its values."""


@dataclass(frozen=True, slots=True)
class HiddenEnvelope:
    """Holds an envelope without name and labels, the name and labels that it hides, and the new contents that it names."""

    envelope: Envelope
    name: SealedName | None = None
    contents: tuple[bytes, ...] = ()


def with_alias(wanted: Admitted, key: NameKey | None) -> Admitted:
    """Returns the write under the object's alias. A Workload also gets the aliases that its hosts need."""
    parts = wanted.parts
    if key is None or parts.kind == "Namespace":
        return wanted
    alias = key.alias(parts.kind, parts.name)
    aliases = aliases_for_hosts(parts.name, wanted.spec["template"], key) if parts.kind == "Workload" else {}
    return Admitted(replace(parts, alias=alias, object_id=object_id(parts.namespace, alias), aliases=aliases), wanted.spec)


def aliases_for_hosts(workload: str, template: Obj, key: NameKey) -> dict[str, str]:
    """Returns the aliases of a workload, of the objects that its template refers to, and of its replicas' own claims."""
    aliases = key.tell("Workload", workload)
    for reference in references(template):
        aliases |= key.tell(reference.kind, reference.name)
    for volume in template.get("volumes") or ():
        if "claim" in volume:
            aliases |= key.tell_numbered(CLAIM, claim_name(volume["name"], workload, 0))
    return aliases


def _hidden_labels(kind: str, labels: dict[str, str], key: NameKey | None = None) -> dict[str, str]:
    public = public_labels(kind, labels, key)
    return {name: value for name, value in labels.items() if public.get(name) != value}


class Hiding:
    """Hides the names in the writes of the account ``operator``."""

    def __init__(self, *, operator: Address, mesh: Mesh, projection: Projection, contents: Contents, keys: NameKeys) -> None:
        self._operator = operator
        self._mesh = mesh
        self._projection = projection
        self._contents = contents
        self._keys = keys

    # namespaces

    def hides(self, namespace: str, spec: Obj) -> bool:
        """True if the Namespace hides its names once it has ``spec``.

        Raises ManifestInvalid if ``spec`` asks for the impossible.
        """
        requested_mode = spec.get(NAMES)
        if (space := self._projection.names.namespace_envelope(namespace_id(namespace))) is not None:
            hides = bool(space.name_key)
            reason = "cannot be changed"
            hint = "create another namespace, and move the objects there: see docs/how-to/hide-names.md"
        elif held := self._held_claims(namespace):
            hides = bool(held[0].steering.sealed_name)
            reason = "has to stay as it was while nodes hold the namespace's deleted claims"
            hint = "choose another name for the namespace, or wait until their data has expired"
        elif not HIDDEN_NAMES.is_in(least_version_in(self._projection.policy())):
            hides = False
            reason = f"the cluster allows nodes before {HIDDEN_NAMES.version}, which know no hidden names"
            hint = least_version_hint(HIDDEN_NAMES.version)
        else:
            return requested_mode != PUBLIC
        if requested_mode == (PUBLIC if hides else HIDDEN):
            raise ManifestInvalid([FieldError(f"spec.{NAMES}", reason)], hint=hint)
        return hides

    async def first_key(self, namespace: str, spec: Obj) -> NameKey | None:
        """Returns the key for a new Namespace; None for public names.

        If nodes still hold claims of a deleted namespace of that name, it reuses their key where it can, so that they can be
        restored.
        """
        held = self._held_claims(namespace)
        if not self.hides(namespace, spec):
            if held and NAMES not in spec and HIDDEN_NAMES.is_in(least_version_in(self._projection.policy())):
                remark(f"names in {namespace} stay public, because nodes still hold claims of the deleted namespace")
            return None
        for claim in held:
            with suppress(Unavailable, Untrusted):
                part = await self._contents.sealed_part(claim, Digest(claim.steering.sealed_name))
                for key in self._keys.earlier_keys(namespace_id(namespace)):
                    with suppress(Untrusted):
                        open_name(part, claim, key)
                        return key
        for claim in held:
            remark(f"a deleted claim's name is lost here: `veil undelete pvc/{claim.name} -n {namespace}` takes it back")
        return self._keys.create(namespace_id(namespace))

    async def preview_key(self, parts: ObjectParts, live: Obj | None, assumed_names: str) -> NameKey | None:
        """Returns the key for a dry run. A namespace that does not exist has ``assumed_names``, and a key that is not kept."""
        namespace = namespace_id(parts.namespace or parts.name)
        if (space := self._projection.names.namespace_envelope(namespace)) is None:
            return NameKey(new_content_key()) if assumed_names == HIDDEN else None
        return await self._keys.get(namespace) if space.name_key and self.needs_key(parts, live) else None

    def _held_claims(self, namespace: str) -> list[Envelope]:
        """Returns the held claims of a deleted namespace of this operator, the last deleted first."""
        projection = self._projection
        own_claims = []
        for claim in sorted(deleted_claims(projection), key=lambda claim: -claim.at_s):
            if claim.is_held and claim.envelope.namespace == namespace:
                owner = Address(projection.deleted()[KINDS[CLAIM], claim.envelope.object_id].namespace_owner)
                if self._operator in (owner, *projection.roles().get(projection.owner_role(owner), ())):
                    own_claims.append(claim.envelope)
        return own_claims

    # envelopes

    def needs_key(self, parts: ObjectParts, live: Obj | None) -> bool:
        """False for an object that the chain has under its name, and for a change of a Namespace that keeps its labels.

        So an owner without the key can still name other home nodes.
        """
        if parts.kind == "Namespace" and live is not None:
            return _hidden_labels(parts.kind, parts.labels) != _hidden_labels(parts.kind, live["metadata"].get("labels") or {})
        return is_alias(parts.name) or self._projection.object(KINDS[parts.kind], parts.object_id) is None

    async def hide(
        self, envelope: Envelope, name: str, key: NameKey | None, *, before: Envelope | None, live: Obj | None, homes: Homes
    ) -> HiddenEnvelope:
        """Takes the labels out of the envelope of the object ``name``, which follows ``before``. Raises MeshUnavailable."""
        kind = envelope.kind
        labels = envelope.labels
        contents = list[bytes]()
        if before is not None:
            envelope = with_steering(envelope, sealed_name=before.steering.sealed_name, sealed_key=before.steering.sealed_key)
            envelope = structs.replace(envelope, name_key=before.name_key)
        elif kind == "Namespace" and key is not None:
            contents.append(seal_key(key, namespace_of(envelope.object_id), homes))
            envelope = with_key(envelope, key, contents[0])
        if key is None and not envelope.name_key:
            return HiddenEnvelope(envelope)
        envelope = structs.replace(envelope, labels=public_labels(kind, labels, key))
        sealed_name = SealedName(name=name, labels=_hidden_labels(kind, labels, key))
        if key is not None and (before is None or await self._has_changed(sealed_name, before, live, key)):
            contents.append(seal_name(sealed_name, envelope.object_id, key))
            envelope = with_steering(envelope, sealed_name=sha256(contents[-1]))
            self._projection.names.opened[envelope.object_id, kind, envelope.steering.sealed_name, key] = sealed_name
        return HiddenEnvelope(envelope, sealed_name, tuple(contents))

    async def _has_changed(self, wanted: SealedName, before: Envelope, live: Obj | None, key: NameKey) -> bool:
        """True if the sealed name has to be replaced. Raises MeshUnavailable if that would lose what the author has not seen."""
        if not before.steering.sealed_name:
            return True
        subject = f"{before.kind} {wanted.name}"
        try:
            present = await self._contents.name(before, key)
        except Untrusted:  # it is sealed with a key that was lost
            return True
        except Unavailable:
            alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE} | {self._mesh.peer_id}
            if not alive.issuperset(self._projection.namespace(namespace_of(before.object_id)).homes):
                message = f"the labels of {subject} are in a content that this node lacks: a change would lose them"
                raise MeshUnavailable(message, hint="try again when the namespace's home nodes are back") from None
            remark(f"no home node has the former labels of {subject}, so it now has only those of this write")
            return True
        if present.name != wanted.name or UNREAD_LABELS in withheld_from(live):
            raise Conflict.overtaken(f"this node does not show {before.kind} {present.name} yet", hint="try again in a moment")
        return present.labels != wanted.labels


def with_key(space: Envelope, key: NameKey, sealed: bytes) -> Envelope:
    """Returns a Namespace's envelope that names ``key``, and its ``sealed`` copy for home nodes."""
    return with_steering(structs.replace(space, name_key=key.fingerprint), sealed_key=sha256(sealed))
