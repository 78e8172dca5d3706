"""The node passes its web sites to the *carrier*, the process that serves them, and shows their state in their Ingresses.

The home nodes that a namespace's owner operates serve its sites. They also accept outside clients for its Services.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from veil.base.types import Clock, Obj, PeerId, rfc3339
from veil.features.web_sites.node.certificates import SiteCertificates
from veil.features.web_sites.node.planning import Problem, key_of, plan_sites
from veil.host.services.proxy import ProxyStatus, mark
from veil.model.manifest.values.conditions import conditions_of, find_condition, new_condition
from veil.model.manifest.withheld import withheld_from
from veil.node.ports.granted import FindSecret, SiteCarrier
from veil.node.ports.store import FeatureStore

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
    """Returns the operator's own certificate: ``own`` of :func:`veil.features.web_sites.node.planning.plan_sites`."""


class SiteDirectory:
    """Serves the Ingresses that lead to this node, and writes their status. :meth:`sync` is level-triggered.

    ``entrances`` returns the nodes that serve a namespace's sites. ``carrier`` is None where Instances have no network of this
    node's.
    """

    def __init__(
        self,
        host: SiteHost,
        *,
        store: FeatureStore,
        find_secret: FindSecret,
        carrier: SiteCarrier | None,
        entrances: Callable[[str], Sequence[PeerId]],
        certificates: SiteCertificates,
        clock: Clock,
        note: Note,
    ) -> None:
        self._host = host
        self._store = store
        self._find_secret = find_secret
        self._carrier = carrier
        self._opened: tuple[object, ...] | None = None
        """The sites and certificates that the carrier has been told; None while that is not known."""
        self._entrances = entrances
        self._certificates = certificates
        self._clock = clock
        self._note = note

    async def sync(self) -> None:
        """Gives the carrier the sites of this node's Ingresses, and updates their statuses."""
        with_entrances = [(obj, self._entrances(key_of(obj)[0])) for obj in self._store.list("Ingress") if not withheld_from(obj)]
        for ingress, nodes in with_entrances:
            if not nodes:
                self._write_status(ingress, [NO_ENTRANCE], ())
            elif self._host.peer not in nodes and ingress.get("status"):
                self._store.put({**ingress, "status": {}})  # what was so when this node served it
        served_here = [ingress for ingress, nodes in with_entrances if self._host.peer in nodes]
        if self._carrier is None:
            for ingress in served_here:
                self._write_status(ingress, [NO_NETWORKS], ())
            return
        held = {site.host: site.namespace for site in self._carrier.sites}
        plan = plan_sites(
            served_here,
            self._find,
            held=held,
            thumbprints=self._certificates.thumbprints,
            own=self._host.certificate,
            now_s=self._clock.now_s(),
        )
        if (plan.sites, plan.certificates) != self._opened:
            self._opened = None
            await asyncio.to_thread(self._carrier.open, plan.sites, plan.certificates, self._host.ports)
            self._opened = (plan.sites, plan.certificates)
        proxy = self._carrier.proxy_status
        is_served = proxy.serves == mark(plan.sites, plan.certificates)
        for ingress in served_here:
            problems = [*plan.problems[key_of(ingress)], *_proxy_problems(proxy)]
            if not problems and not is_served:
                if ingress.get("status"):
                    continue  # it stays as it is until the new rules are in force
                problems = [STARTING]
            refused = self._certificates.problems.get(key_of(ingress))
            self._write_status(ingress, [refused, *problems] if refused else problems, proxy.ports)

    def _find(self, kind: str, namespace: str, name: str) -> Obj | None:
        return self._find_secret(namespace, name) if kind == "Secret" else self._store.find(kind, namespace, name)

    def _write_status(self, ingress: Obj, problems: Sequence[Problem], ports: Sequence[int]) -> None:
        before = ingress.get("status") or {}
        previous = find_condition(ingress, CONDITION)
        reason = problems[0].reason if problems else "Served"
        message = "; ".join(dict.fromkeys(problem.message for problem in problems))
        now = rfc3339(self._clock.now_s())
        hosts = [{"ip" if host[-1:].isdigit() or ":" in host else "hostname": host} for host in self._host.addresses()]
        status = {
            "conditions": [new_condition(CONDITION, not problems, reason, message, before=conditions_of(ingress), now=now)],
            "loadBalancer": {"ingress": hosts} if ports and hosts else {},
        }
        if status == before:
            return
        self._store.put({**ingress, "status": status})
        if (previous.get("reason"), previous.get("message")) != (reason, message):
            self._note(
                ingress, reason, message or "clients reach it", self._host.name, usual=not problems or problems[0] == STARTING
            )


def _proxy_problems(proxy: ProxyStatus) -> list[Problem]:
    if proxy.reason:
        return [Problem(proxy.reason, proxy.message)]
    return [] if proxy.ports else [STARTING]
