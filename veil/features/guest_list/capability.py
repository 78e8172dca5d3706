"""Keeps an object in the store for each guest on this organisation's machines, so that a lender can list them.

A guest is another organisation's replica, and that organisation is its *borrower*. The node knows its own guests, and regularly
asks its *siblings*, the organisation's other nodes, for theirs.
"""

import asyncio
import logging
import math
from collections.abc import Mapping

from msgspec.structs import replace

from veil.api.guests import GUEST
from veil.base.identity import peer_id_text
from veil.base.types import ALIAS, LABEL_BORROWER, Obj, PeerId
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import Forbidden, VeilError
from veil.features.guest_list.hosted import HostedGuests
from veil.features.guest_list.messages import GUESTS, GuestList, GuestsQuestion, HostedGuest
from veil.model.manifest.kubernetes.task_pools import is_pool
from veil.model.rollout.instance import new_instance
from veil.model.rollout.names import instance_name
from veil.model.store.names import find_public
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.objects import object_id
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.containers import container_status
from veil.node.instances.reports import instance_conditions, plain_status
from veil.node.loop import Periodic
from veil.node.ports.capability import Capability
from veil.node.ports.feature import FeaturePorts
from veil.secrecy.placement.reasons import NODE_LOST

log = logging.getLogger(__name__)

SHOW_S = 1.0
ASK_S = 3.0
ASKED_AT_ONCE = 16
"""How many other machines a node asks every ASK_S. In a larger organisation they take turns."""

_UNREACHABLE = InstanceStatus(phase="Pending", reason=NODE_LOST, message="its node does not answer; it may still run there")


class GuestListCapability(Capability):
    def __init__(self, node: FeaturePorts) -> None:
        self._node = node
        self._clock = node.clock
        self._peer = node.peer
        self._hosted = HostedGuests(node)
        node.store.keep_off_disk(GUEST)  # a confidential image's name must not outlive its replica
        self._answers: dict[PeerId, tuple[bytes, tuple[HostedGuest, ...]]] = {}
        """The digest of each other machine's last answer, and its guests."""
        self._asked_s: dict[PeerId, float] = {}
        self._stored_facts: dict[tuple[str, str], tuple[PeerId, HostedGuest, str, Obj]] = {}
        """What each stored guest was made from."""

    def loops(self) -> list[Periodic]:
        return [
            Periodic("list of guests", self._update_store, SHOW_S, needs_chain=True),
            Periodic("guests of other machines", self._ask_siblings, ASK_S, needs_chain=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {GUESTS: CheckedHandler(self._check, self._serve)}

    async def _check(self, sender: PeerId, payload: bytes) -> GuestsQuestion:
        if not self._node.view.access.are_siblings(self._peer, sender):
            raise Forbidden("a node lists its guests only for its own organisation")
        return decode(payload, GuestsQuestion)

    async def _serve(self, question: GuestsQuestion) -> bytes:
        """Returns this node's guests to a sibling; empty if the sibling has the same list already."""
        answer = encode(GuestList(guests=self._hosted.all()))
        return b"" if sha256(answer) == question.known else answer

    async def _ask_siblings(self) -> None:
        siblings = self._node.view.access.siblings(self._peer)
        self._answers = {peer: self._answers[peer] for peer in siblings if peer in self._answers}
        siblings.sort(key=lambda peer: self._asked_s.get(peer, -math.inf))
        await asyncio.gather(*map(self._ask, siblings[:ASKED_AT_ONCE]))

    async def _ask(self, peer: PeerId) -> None:
        known_digest, guests = self._answers.get(peer, (b"", ()))
        self._asked_s[peer] = self._clock.monotonic_s()
        try:
            if answer := await self._node.mesh.request(peer, GUESTS, encode(GuestsQuestion(known=known_digest))):
                self._answers[peer] = sha256(answer), decode(answer, GuestList).guests
        except VeilError as error:
            log.debug("%s does not list its guests: %s", peer_id_text(peer)[-8:], error.message)
            self._answers[peer] = b"", tuple(map(_as_unreachable, guests))

    async def _update_store(self) -> None:
        store = self._node.store
        organisations = self._node.guests
        wanted = {}
        placed = [(peer, guest) for peer, (_, guests) in self._answers.items() for guest in guests]
        placed += [(self._peer, guest) for guest in self._hosted.all()]
        # If two nodes list one replica, the later entry wins: a reachable one, and among those a running one.
        placed.sort(key=lambda entry: (entry[1].status != _UNREACHABLE, entry[1].status.phase == "Running"))
        borrowers = {
            namespace: organisations.name_of(organisations.organisation(object_id(namespace, "")))
            for namespace in {guest.namespace for _, guest in placed}
        }
        for peer, guest in placed:
            name = instance_name(guest.workload, guest.generation, guest.replica)
            wanted[guest.namespace, name] = peer, guest, borrowers[guest.namespace], self._public_metadata(guest)
        with store.batch(hurried=False):
            for key in self._stored_facts.keys() - wanted.keys():
                store.delete(GUEST, *key)
            for key, facts in wanted.items():
                if self._stored_facts.get(key) != facts:
                    store.put(self._as_object(*facts, before=(store.find(GUEST, *key) or {}).get("status", {})))
        self._stored_facts = wanted

    def _public_metadata(self, guest: HostedGuest) -> Obj:
        """Returns the public uid and labels of the guest's workload; empty if the workload is unknown.

        A task pool's labels would hide the guest in lists of pods. So the result is also empty unless the workload and the guest
        agree on whether it is a pool's slot.
        """
        workload = find_public(self._node.store, "Workload", guest.namespace, guest.alias or guest.workload)
        if workload is None or is_pool(workload) != guest.is_slot:
            return {}
        return {"uid": workload["metadata"]["uid"], "labels": workload["metadata"].get("labels", {})}

    def _as_object(self, peer: PeerId, guest: HostedGuest, borrower: str, published: Obj, *, before: Obj) -> Obj:
        """Returns the guest in the form of an Instance. ``before`` is the status that the store has for it so far."""
        workload = {
            "metadata": published | {"namespace": guest.namespace, "name": guest.workload, "annotations": {ALIAS: guest.alias}}
        }
        instance = new_instance(workload, guest.generation, guest.replica)
        instance["metadata"]["labels"][LABEL_BORROWER] = borrower
        status = plain_status(guest.status, before) | {
            "node": self._node.viewpoint.name_of(peer),
            "peer": peer_id_text(peer),
            "containers": list(map(container_status, guest.reports)),
            "conditions": instance_conditions(guest.status, "Placed", before.get("conditions", []), self._clock.now_s()),
        }
        if not before and "startedAt" in status:
            instance["metadata"]["creationTimestamp"] = status["startedAt"]
        pod = {
            field: [{"name": name, "image": image} for name, image in containers]
            for field, containers in (("containers", guest.containers), ("initContainers", guest.init_containers))
            if containers
        }
        return instance | {"kind": GUEST, "status": status, "pod": pod}


def _as_unreachable(guest: HostedGuest) -> HostedGuest:
    return guest if guest.status.phase in ("Succeeded", "Failed") else replace(guest, status=_UNREACHABLE, reports=())


CAPABILITY = GuestListCapability
