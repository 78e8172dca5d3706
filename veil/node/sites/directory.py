"""The node tells its sites to the process that serves them, and shows how they fare in their Ingresses.

Home nodes that the namespace's owner operates serve them, as they have the entrances of its services.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from veil.manifest.values.conditions import conditions_of, find_condition, new_condition
from veil.manifest.withheld import withheld_from
from veil.node.sites.certificates import SiteCertificates
from veil.node.sites.planning import Problem, key_of, planned
from veil.services.proxy import ProxyStatus, mark
from veil.services.supervisor import CarrierSupervisor
from veil.store.objects import ObjectStore
from veil.types import Clock, Obj, PeerId, rfc3339

CONDITION = "Ready"
STARTING = Problem("Starting", "its node is starting to listen")

NO_ENTRANCE = Problem(
    "NoEntrance", "the namespace's owner operates none of its home nodes, and no other home node listens for it"
)
NO_NETWORKS = Problem("NotListening", "its home node does not manage the networks of its runtime's containers")

Note = Callable[..., None]
"""See :meth:`veil.node.instances.events.InstanceEvents.note`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SiteHost:
    """Describes this node as a server of sites."""

    peer: PeerId
    name: str
    ports: tuple[int, int]
    addresses: Callable[[], Sequence[str]]
    """Returns the addresses at which clients reach the node."""
    certificate: Callable[[], str]
    """Returns the operator's own certificate: ``own`` of :func:`veil.node.sites.planning.planned`."""


class SiteDirectory:
    """Serves the Ingresses that lead to this node, and writes their status. :meth:`sync` is level-triggered.

    ``entrances`` returns the nodes that serve a namespace's sites. ``carrier`` is None where Instances have no network of this
    node's.
    """

    def __init__(
        self,
        host: SiteHost,
        *,
        store: ObjectStore,
        carrier: CarrierSupervisor | None,
        entrances: Callable[[str], Sequence[PeerId]],
        certificates: SiteCertificates,
        clock: Clock,
        note: Note,
    ) -> None:
        self._host = host
        self._store = store
        self._carrier = carrier
        self._opened: tuple[object, ...] | None = None
        """The sites and certificates that the carrier has been told; None while that is not known."""
        self._entrances = entrances
        self._certificates = certificates
        self._clock = clock
        self._note = note

    async def sync(self) -> None:
        """Serves what the Ingresses of here say by now."""
        entered = [(one, self._entrances(key_of(one)[0])) for one in self._store.list("Ingress") if not withheld_from(one)]
        for ingress, nodes in entered:
            if not nodes:
                self._show(ingress, [NO_ENTRANCE], ())
            elif self._host.peer not in nodes and ingress.get("status"):
                self._store.put({**ingress, "status": {}})  # what was so when this node served it
        mine = [ingress for ingress, nodes in entered if self._host.peer in nodes]
        if self._carrier is None:
            for ingress in mine:
                self._show(ingress, [NO_NETWORKS], ())
            return
        held = {site.host: site.namespace for site in self._carrier.sites}
        plan = planned(
            mine,
            self._store.find,
            held=held,
            thumbprints=self._certificates.thumbprints,
            own=self._host.certificate,
            now_s=self._clock.now_s(),
        )
        if (plan.sites, plan.certificates) != self._opened:
            self._opened = None
            await asyncio.to_thread(self._carrier.open, plan.sites, plan.certificates, self._host.ports)
            self._opened = (plan.sites, plan.certificates)
        told = self._carrier.proxy_status
        is_served = told.serves == mark(plan.sites, plan.certificates)
        for ingress in mine:
            found = [*plan.problems[key_of(ingress)], *_of_machine(told)]
            if not found and not is_served:
                if ingress.get("status"):
                    continue  # it stays as it is until the new rules are in force
                found = [STARTING]
            refused = self._certificates.problems.get(key_of(ingress))
            self._show(ingress, [refused, *found] if refused else found, told.ports)

    def _show(self, ingress: Obj, problems: Sequence[Problem], ports: Sequence[int]) -> None:
        before = ingress.get("status") or {}
        known = find_condition(ingress, CONDITION)
        reason = problems[0].reason if problems else "Served"
        message = "; ".join(dict.fromkeys(one.message for one in problems))
        now = rfc3339(self._clock.now_s())
        hosts = [{"ip" if host[-1:].isdigit() or ":" in host else "hostname": host} for host in self._host.addresses()]
        status = {
            "conditions": [new_condition(CONDITION, not problems, reason, message, before=conditions_of(ingress), now=now)],
            "loadBalancer": {"ingress": hosts} if ports and hosts else {},
        }
        if status == before:
            return
        self._store.put({**ingress, "status": status})
        if (known.get("reason"), known.get("message")) != (reason, message):
            self._note(
                ingress, reason, message or "clients reach it", self._host.name, usual=not problems or problems[0] == STARTING
            )


def _of_machine(told: ProxyStatus) -> list[Problem]:
    if told.reason:
        return [Problem(told.reason, told.message)]
    return [] if told.ports else [STARTING]
