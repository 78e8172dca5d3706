"""Writes a restriction while the chain stands, and brings its change onto the chain when blocks come."""

import logging
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from itertools import islice

from msgspec import structs

from veil.base.identity import Identity
from veil.base.types import Generation, NamespaceId, Obj, namespace_of
from veil.cluster.chain.ports import Objects, Registry
from veil.cluster.chain.standstill import Standstill
from veil.cluster.channel.remarks import remark
from veil.errors import AlreadyExists, ChainStands, Conflict, VeilError
from veil.model.manifest.withheld import withheld_from
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.codec import encode
from veil.model.wire.compatibility import RESTRICTIONS
from veil.model.wire.objects import ENVELOPE_MAX_BYTES, Envelope
from veil.model.wire.peers.restrictions import Restriction, restriction_id
from veil.model.wire.policy import has_standby_channel, least_version_in
from veil.model.wire.signed import sign
from veil.secrecy.access.access import Access
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.enveloping import Enveloping
from veil.secrecy.objects.metadata.sharing import with_steering
from veil.secrecy.objects.outcomes import ReadBack, before_sending, while_sending
from veil.secrecy.objects.restrictions.book import RESTRICTION
from veil.secrecy.objects.restrictions.specs import only_narrows, restricted, tightened
from veil.secrecy.objects.split import join
from veil.secrecy.objects.writing.current import read_current, subject_of

log = logging.getLogger(__name__)

DELETIONS_PER_PASS = 4
"""An editor can create any number of such objects, and must not keep a pass busy with them."""

WHAT_WAITS = (
    "the chain stands: nodes obey this now, and the registry gets it when blocks come. Until it has, it accepts a former "
    "editor's transactions, and home nodes stay what they are"
)
WHAT_WORKS = (
    "it was not sent: repeat it when blocks come again. Until then a `kubectl patch` of namespaces.veil.dev can narrow "
    "spec.organisations, spec.editors and spec.viewers, if it changes nothing else"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class RestrictionWriter:
    """Acts on the owner's nodes. ``apply`` writes a Namespace to the chain, and calls :meth:`including` for that."""

    identity: Identity
    chain: Registry
    objects: Objects
    projection: Projection
    store: ObjectStore
    access: Access
    contents: Contents
    enveloping: Enveloping
    read_back: ReadBack
    apply: Callable[[Admitted, Obj], Awaitable[Obj]]

    # while the chain stands

    async def restrict(self, wanted: Admitted, live: Obj, standstill: Standstill) -> Obj:
        """Writes a change of a Namespace as a restriction, and returns the Namespace. Raises ChainStands unless it narrows."""
        parts = wanted.parts
        namespace = namespace_of(parts.object_id)
        subject = subject_of(parts)
        with before_sending(subject):
            space = read_current(self.projection, parts, live).envelope
            if space is None or not self._may_restrict(namespace):
                raise standstill.refusal()
            self._require_shown(namespace, live)
            has_same_metadata = parts.notes is None and parts.labels == (live["metadata"].get("labels") or {})
            if not has_same_metadata or wanted.spec == live["spec"] or not only_narrows(wanted.spec, live["spec"]):
                raise ChainStands(standstill.refusal().message, hint=WHAT_WORKS)
            blank = Restriction(namespace=namespace, uid=space.uid, number=space.steering.restricted)
            before = self.projection.restriction(namespace) or blank
            restriction = tightened(before, wanted.spec, live["spec"])
            if restriction == before:  # only the order or the spelling differs
                return live
            restriction = structs.replace(restriction, number=self._free_number(before))
            data = await self._encode(restriction, space, standstill)
        await self._send(subject, restriction, data)
        remark(WHAT_WAITS)
        stored = self.store.find("Namespace", "", parts.name) or live
        return self.store.put({**stored, "spec": restricted(stored["spec"], self.projection.restriction(namespace))})

    def _may_restrict(self, namespace: NamespaceId) -> bool:
        policy = self.projection.policy()
        is_known = has_standby_channel(policy) and RESTRICTIONS.is_in(least_version_in(policy))
        return is_known and self._is_owner(namespace)

    def _is_owner(self, namespace: NamespaceId) -> bool:
        return self.access.is_member(self.identity.peer_id) and self.access.is_own(self.identity.peer_id, namespace)

    def _free_number(self, before: Restriction) -> int:
        """Returns the next number whose id no object has: an editor can create any."""
        number = before.number + 1
        while self.projection.object(RESTRICTION, restriction_id(before.namespace, number)) is not None:
            number += 1
        return number

    async def _encode(self, restriction: Restriction, space: Envelope, standstill: Standstill) -> bytes:
        """Returns the signed restriction. Raises LimitExceeded if the Namespace's envelope will have no room for the change."""
        narrowed = structs.replace(space, organisations=restriction.organisations or space.organisations)
        await self.enveloping.write(with_steering(narrowed, restricted=restriction.number), space)
        data = encode(sign(self.identity, self.projection.cluster, restriction))
        if len(data) > ENVELOPE_MAX_BYTES:
            raise ChainStands(
                f"a change of {len(restriction.rights)} accounts' rights needs a block, and {standstill}",
                hint="it was not sent: take out fewer accounts now, and the others when blocks come again",
            )
        return data

    async def _send(self, subject: str, restriction: Restriction, data: bytes) -> None:
        row_id = restriction_id(restriction.namespace, restriction.number)
        try:
            with while_sending(subject):
                await self.objects.apply_object(RESTRICTION, row_id, Generation(0), data)
        except (AlreadyExists, Conflict) as error:
            raise _overtaken(subject) from error
        await self.read_back.wait(f"{subject} is stored", lambda: self._last_number(restriction.namespace) >= restriction.number)

    def _last_number(self, namespace: NamespaceId) -> int:
        """Returns the number of the newest restriction, whether it counts or the Namespace has taken it in."""
        if (restriction := self.projection.restriction(namespace)) is not None:
            return restriction.number
        space = self.projection.names.namespace_envelope(namespace)
        return space.steering.restricted if space is not None else 0

    def _require_shown(self, namespace: NamespaceId, live: Obj) -> None:
        """Raises Conflict if a restriction has come since ``live`` was read: a write that starts from it would undo that."""
        if restricted(live["spec"], self.projection.restriction(namespace)) != live["spec"]:
            raise _overtaken(f"Namespace {live['metadata']['name']}")

    # when blocks come

    def including(self, wanted: Admitted, live: Obj) -> Admitted:
        """Returns the write of a Namespace with the number that ends its restriction, which ``live`` shows. Raises Conflict."""
        namespace = namespace_of(wanted.parts.object_id)
        self._require_shown(namespace, live)
        steering = structs.replace(wanted.parts.steering, restricted=self._last_number(namespace))
        return Admitted(replace(wanted.parts, steering=steering), wanted.spec)

    async def sync(self) -> None:
        """Writes the Namespaces that have a restriction, and deletes the objects of those that have ended. Level-triggered."""
        if self.chain.standstill is not None:
            return
        for namespace in self.projection.restricted_namespaces():
            space = self.projection.names.namespace_envelope(namespace)
            if space is None or (live := self.store.find("Namespace", "", space.name)) is None:
                continue
            try:
                if self.projection.restriction(namespace) is not None and self._is_owner(namespace):
                    await self._complete(namespace, live)
            except VeilError as error:
                log.warning("the chain does not have the change of %s yet: %s", live["metadata"]["name"], error.message)
        ended = (row for row in self.projection.objects(RESTRICTION) if self._is_to_delete(row))
        for row in islice(ended, DELETIONS_PER_PASS):
            try:
                await self.objects.delete_object(RESTRICTION, row.object_id, row.generation)
            except VeilError as error:
                log.info("a restriction that has ended stays on the chain for now: %s", error.message)

    def _is_to_delete(self, row: ObjectRow) -> bool:
        namespace = namespace_of(row.object_id)
        has_ended = self.projection.restriction(namespace) is None and not row.deleting
        return has_ended and self.chain.standstill is None and self._is_owner(namespace)

    async def _complete(self, namespace: NamespaceId, live: Obj) -> None:
        """Writes the Namespace as this node shows it, once it shows all of it."""
        space = self.projection.names.namespace_envelope(namespace)
        if space is None or withheld_from(live):
            return
        body = await self.contents.body(space)
        restriction = self.projection.restriction(namespace)
        whole = restricted(join(space, body, None), restriction)
        if restriction is not None and whole.keys() <= live["spec"].keys():
            await self.apply(Admitted.of(live), live)


def _overtaken(subject: str) -> Conflict:
    return Conflict.overtaken(f"{subject} was narrowed by another write meanwhile", hint="try again in a moment")
