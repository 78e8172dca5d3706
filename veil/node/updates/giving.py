"""A home node gives a holder the keys to the ConfigMaps and Secrets that its template names.

For the time when it is off, it leaves a *deposit* with each committee member: these keys encrypted, and one share of the key that
opens them. It leaves none for a workload that is kept at home: enough members together could open it.
"""

import asyncio
import logging
from contextlib import suppress
from dataclasses import dataclass, field

from veil.base.types import Digest, Obj, ObjectId, PeerId, namespace_of
from veil.cluster.mesh.serving import CheckedHandler, RefusalReply
from veil.errors import VeilError
from veil.model.manifest.references import Objects, changeable_references, sealed_generation
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import find_stored
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import KINDS, Envelope
from veil.model.wire.peers.updates import KEYS_DEPOSIT, KEYS_MAX, KeysDeposit, ObjectKeys, ObjectKeysQuestion
from veil.model.wire.placement.rounds import Renew
from veil.node.homes.committee import CommitteeLink, ShareHolders, alive_among
from veil.node.homes.deposits import REPEAT_S
from veil.node.homes.shared_box import lock_box
from veil.node.instances.changes import Among, ChangedWorkloads
from veil.node.parts.core_parts import CoreParts
from veil.secrecy.objects import revisions
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.log.leaves import key_of
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, find_workload, is_guarded_at_home

log = logging.getLogger(__name__)

_MALFORMED = (KeyError, TypeError, ValueError, AttributeError, OverflowError)
"""Another member's node may have written any template."""


@dataclass(slots=True)
class _WorkloadDeposits:
    inputs: tuple[int, ObjectKeys, ShareHolders]
    deposits: dict[PeerId, bytes]
    delivered: dict[PeerId, tuple[int, float]] = field(default_factory=dict)
    """Which incarnation of each member has taken its deposit, and when."""


class KeyGiver:
    """Gives holders the keys to changed objects. It reads the template on this node, and does not trust the holder's copy."""

    def __init__(self, node: CoreParts, link: CommitteeLink) -> None:
        self._state = node.state
        self._peer = node.local.identity.peer_id
        self._clock = node.local.clock
        self._link = link
        self._deposited: dict[ObjectId, _WorkloadDeposits] = {}
        self._changes = ChangedWorkloads(
            node.state.store, node.state.view, self._clock, lambda: (node.state.mesh.members(), link.committee())
        )
        self._referring: set[ObjectId] = set()
        """The workloads whose templates name an object that can change, or could not be read, or that await their shares."""
        self.serve = CheckedHandler(self._check, self._answer)

    async def _check(self, sender: PeerId, payload: bytes) -> tuple[Holder, AnchoredWorkload] | RefusalReply:
        """Refuses an ObjectKeysQuestion with no keys, unless the sender holds a replica that is wanted and has not ended."""
        report = decode(payload, ObjectKeysQuestion).record.report
        state = self._state
        refusal = RefusalReply(encode(ObjectKeys()))
        if not isinstance(report, Renew) or not state.follower.caught_up:
            return refusal
        key = key_of(report.bound.leaf)
        workload = find_workload(state.view, key.object_id)
        if workload is not None and self._peer in state.view.homes(key.object_id) and not workload.has_ended:
            place = state.reports.holders.still_wanted(key.object_id, workload.generation, workload.envelope.replicas).get(key)
            if place is not None and place[0].peer == sender and place[1].phase not in ("Succeeded", "Failed", "Terminating"):
                return place[0], workload
        return refusal

    async def _answer(self, request: tuple[Holder, AnchoredWorkload]) -> bytes:
        holder, workload = request
        keys = ObjectKeys()
        with suppress(*_MALFORMED):
            keys = await self._keys_for(holder, workload)
        return encode(keys)

    async def _keys_for(self, holder: Holder, workload: AnchoredWorkload) -> ObjectKeys:
        stored = find_stored(self._state.store, workload.envelope)
        namespace = workload.envelope.namespace
        name = stored["metadata"]["name"] if stored else workload.envelope.name
        revision = self._state.store.find(revisions.KIND, namespace, f"{name}-{holder.key.generation}")
        return await self._keys(namespace, revision["spec"]["workload"]["spec"]["template"], {}) if revision else ObjectKeys()

    async def _keys(self, namespace: str, template: Obj, sealed: Objects) -> ObjectKeys:
        """Returns the keys to the objects that ``template`` names, and that are newer than the ``sealed`` ones."""
        keys = []
        for reference in changeable_references(template)[:KEYS_MAX]:
            reference_id = self._state.projection.names.id_of(reference.kind, namespace, reference.name)
            row = self._state.projection.object(KINDS[reference.kind], reference_id)
            envelope = envelope_of(row) if row and row.template_generation > sealed_generation(sealed, reference) else None
            if envelope is not None and envelope.template:
                with suppress(VeilError):  # the reader reports a part that is missing or false
                    if key := await self._state.contents.key(envelope, Digest(envelope.template)):
                        keys.append((envelope.template, key.reveal()))
        return ObjectKeys(tuple(keys))

    async def sync_deposits(self) -> None:
        """Sends each member the deposits that it lacks. Level-triggered."""
        with self._changes.take() as among:
            if (committee := self._link.committee()) is None:
                return
            await self._make_deposits(self._workloads(among), committee)
        await asyncio.gather(*(self._deliver(*member) for member in alive_among(self._link.mesh, committee.members).items()))

    async def _make_deposits(self, workloads: list[AnchoredWorkload], committee: ShareHolders) -> None:
        deposited = {}
        self._referring = {workload.object_id for workload in workloads}
        for workload in workloads:
            if self._is_kept_at_home(workload.envelope):
                if self._state.view.access.withholds_shares(workload.envelope):  # or a demand brings shares, unannounced
                    self._referring.discard(workload.object_id)
                continue
            with suppress(VeilError, *_MALFORMED):
                body = await self._state.contents.template(workload.envelope)
                spec = body.spec if body is not None else {}
                if (body is not None or not workload.envelope.template) and not changeable_references(spec.get("template") or {}):
                    self._referring.discard(workload.object_id)
                keys = await self._keys(workload.envelope.namespace, spec.get("template") or {}, spec.get("objects") or {})
                before = self._deposited.get(workload.object_id)
                inputs = (workload.generation, keys, committee)
                if before is not None and before.inputs == inputs:
                    deposited[workload.object_id] = before
                elif keys.keys:
                    deposited[workload.object_id] = _WorkloadDeposits(inputs, _deposits(workload, keys, committee))
        self._deposited = deposited

    def _workloads(self, among: Among) -> list[AnchoredWorkload]:
        """Returns the unfinished workloads that may need a deposit, where this node acts."""
        state = self._state
        if among is None:
            among = [row.object_id for row in state.projection.objects(KINDS["Workload"])]
        ids = sorted(self._referring.union(among))
        ours = {namespace for namespace in set(map(namespace_of, ids)) if state.acting.of(namespace) == self._peer}
        workloads = filter(None, (find_workload(state.view, object_id) for object_id in ids if namespace_of(object_id) in ours))
        return [workload for workload in workloads if not workload.has_ended]

    def _is_kept_at_home(self, workload: Envelope) -> bool:
        """True if home nodes guard it, or it lists only its owner: a committee that has its old values gets no new ones."""
        view = self._state.view
        is_private = view.access.keeps_at_home(namespace_of(workload.object_id), workload.listed_organisations)
        return is_private or is_guarded_at_home(view, workload)

    async def _deliver(self, member: PeerId, incarnation: int) -> None:
        for deposited in self._deposited.values():
            taken_by, taken_s = deposited.delivered.get(member, (None, 0.0))
            if taken_by == incarnation and self._clock.monotonic_s() - taken_s < REPEAT_S:
                continue
            try:
                await self._link.ask(member, KEYS_DEPOSIT, deposited.deposits[member])
            except VeilError as error:
                log.debug("a member has not taken the keys of changed objects: %s", error.message)
                return  # a silent one must not hold up the next change
            deposited.delivered[member] = incarnation, self._clock.monotonic_s()


def _deposits(workload: AnchoredWorkload, keys: ObjectKeys, committee: ShareHolders) -> dict[PeerId, bytes]:
    shares = lock_box(encode(keys), committee)
    return {member: encode(KeysDeposit(workload.object_id, workload.generation, *share)) for member, share in shares}
