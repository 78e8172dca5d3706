"""Keeps what the pods of Instances need for their network: a NetworkPolicy each, Services for names, and the gateway's state.

Kubernetes' own words go to the node's log alone. An error that is raised from here may appear in an Instance's status.
"""

import asyncio
import contextlib
import logging
import math
from collections.abc import Collection
from dataclasses import dataclass

from msgspec import structs

from veil.base.settings.groups import KubernetesSettings
from veil.base.settings.values import Destination
from veil.base.types import Clock, ReplicaKey
from veil.errors import ContainerFailed, InvalidInput, LimitExceeded, Refused, RuntimeUnavailable, VeilError
from veil.features.kubernetes_member.kinds import NETWORK_POLICIES, SERVICES
from veil.features.kubernetes_member.marks import PodRole
from veil.features.kubernetes_member.namespace import NamespaceObjects
from veil.features.kubernetes_member.network.kept import KeptObjects
from veil.features.kubernetes_member.network.pod_network import GatewayNetwork, asked_network, pod_network
from veil.features.kubernetes_member.network.policies import OutsideRules, egress_rules, instance_policy
from veil.features.kubernetes_member.network.routing import (
    NO_ROOM,
    ServiceShares,
    WantedNames,
    block_of,
    dns_route,
    plan_routes,
    service_name,
    service_of,
)
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.network_spec import Network
from veil.host.services.gateway_supervisor import GatewaySupervisor
from veil.host.services.routes import TOUCH_S, GatewayRoute, GatewayState
from veil.host.services.state import ServedInstance

log = logging.getLogger(__name__)

LOOK_S = 0.25
"""How often the node looks for names that Instances wait for."""

REFRESH_S = 30.0
"""How soon the node writes again what others changed or deleted, and what the cluster refused."""

RETRY_S = 2.0


@dataclass(frozen=True, slots=True)
class _Member:
    """Holds what the network of an Instance depends on."""

    key: ReplicaKey
    namespace: str
    workload: str
    own: bool
    network: Network | None


class PodNetworks:
    """Keeps the networks of one node's pods. :meth:`run` has to run; ``allowed`` is VEIL_NETWORK_ALLOW."""

    def __init__(
        self,
        namespace: NamespaceObjects,
        gateway: GatewaySupervisor,
        clock: Clock,
        *,
        settings: KubernetesSettings,
        allowed: Collection[Destination] = (),
    ) -> None:
        self._gateway = gateway
        self._clock = clock
        self._settings = settings
        self._outside = OutsideRules(closed=settings.closed, allowed=tuple(allowed))
        self._shares = ServiceShares(settings.services)
        self._policies = KeptObjects(namespace, NETWORK_POLICIES, PodRole.INSTANCE.selector)
        self._services = KeptObjects(namespace, SERVICES, PodRole.GATEWAY.selector)
        self._members: dict[str, _Member] = {}
        self._served = {served.instance: served for served in gateway.served}
        """What the gateway knows of Instances, also of those that a node before this one prepared."""
        self._addresses = {served.instance: served.address for served in gateway.served}
        self._last_sent: tuple[ServedInstance, ...] | None = None
        self._staying: set[str] | None = None
        """Instances that were there before the node's start; None until :meth:`remove_others` has said which."""
        self._inherited = {route.namespace for route in gateway.gateway.routes}
        """The namespaces of those Instances."""
        self._asked: dict[str, tuple[str, ...]] = {}
        self._overruled: dict[str, str] = {}
        """Why an Instance reaches nothing outside."""
        self._writing = asyncio.Lock()
        self._updating_gateway = asyncio.Lock()
        self._changed = asyncio.Event()
        self._refreshed_s = -math.inf
        self._vouched_s = -math.inf
        self._done: object = None
        """The inputs of the last complete :meth:`sync`. While they stay the same, it writes nothing."""

    async def prepare(self, desired: DesiredInstance) -> GatewayNetwork:
        """Isolates an Instance before it has a pod, and returns the fields that its pod needs. Idempotent.

        Raises InvalidInput for a malformed template; ContainerFailed and RuntimeUnavailable may pass.
        """
        network = asked_network(desired)
        member = _Member(desired.key, desired.namespace, desired.alias or desired.workload, desired.own, network)
        try:
            async with self._writing:
                await self._refresh()
                self._members[desired.key.text] = member
                dns = await self._put_dns(desired.namespace)
                await self._put_policy(member, dns)
            await self._update_gateway()
        except RuntimeUnavailable:
            raise
        except (VeilError, OSError) as error:
            log.warning("the network of %s cannot be made: %s", desired.key.text, error)
            raise ContainerFailed("its network cannot be made now", hint="the node's log says why") from error
        self._changed.set()
        return pod_network(network, self._settings, own=desired.own, gateway=dns.address)

    async def set_address(self, key: ReplicaKey, address: str) -> None:
        """Notes the address of an Instance's pod; empty for none. Any other Instance loses it. Raises OSError."""
        self._addresses = {
            other: other_address for other, other_address in self._addresses.items() if other_address != address
        } | {key.text: address}
        await self._update_gateway()

    async def remove(self, key: ReplicaKey) -> None:
        """Forgets an Instance whose pods are gone. :meth:`run` deletes its objects. Raises OSError."""
        self._forget({key.text})
        await self._update_gateway()

    async def remove_others(self, keys: Collection[ReplicaKey]) -> None:
        """Forgets all but these Instances, whose addresses are current. Nothing is deleted before the first call."""
        self._staying = {key.text for key in keys}
        self._forget({*self._members, *self._served, *self._addresses} - self._staying)
        await self._update_gateway()

    def notice(self, key: ReplicaKey) -> str:
        """Returns what an Instance's owner should know of its connections; empty for nothing."""
        refused = self._gateway.gateway.refused
        for called in self._asked.get(key.text, ()):
            if key.text in self._members and called in refused:
                return f"the name {called.rpartition('/')[2]} leads nowhere: {refused[called]}"
        return self._overruled.get(key.text, "")

    async def run(self) -> None:
        """Keeps Services and policies current until it is cancelled."""
        while True:
            self._changed.clear()
            pause_s = LOOK_S if self._members else TOUCH_S
            try:
                await self.sync()
            except (VeilError, OSError) as error:
                log.log(logging.DEBUG if isinstance(error, RuntimeUnavailable) else logging.WARNING, "pods' networks: %s", error)
                pause_s = RETRY_S
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(pause_s):
                    await self._changed.wait()

    async def sync(self) -> None:
        """Writes and deletes what differs. Level-triggered, and cheap while nothing has changed. Raises VeilError, OSError."""
        if self._staying is None:
            return
        if self._clock.monotonic_s() - self._vouched_s >= TOUCH_S:
            await self._update_gateway()
            await asyncio.to_thread(self._gateway.vouch)
            self._vouched_s = self._clock.monotonic_s()
        async with self._writing:
            await self._refresh()
            self._asked = self._gateway.report().asked
            policies_by_namespace = {
                name: self._gateway.encoded_policies(name) for name in {member.namespace for member in self._members.values()}
            }
            facts = (
                dict(self._members),
                {*self._staying},
                {*self._served},
                self._gateway.services,
                policies_by_namespace,
                self._asked,
            )
            if facts != self._done:
                await self._put_policies()
                await self._put_routes()
                self._done = facts

    def _forget(self, instances: set[str]) -> None:
        for instance in instances:
            for by_instance in (self._members, self._served, self._addresses, self._overruled):
                by_instance.pop(instance, None)
        if self._staying is not None:
            self._staying -= instances
        self._changed.set()

    async def _update_gateway(self) -> None:
        """Sends the Instances to the gateway if they have changed.

        An Instance is sent before it has an address, so that the node asks for its names and policies while its pod starts.
        """
        async with self._updating_gateway:
            self._served |= {
                text: _served(text, member.network) for text, member in self._members.items() if member.network is not None
            }
            served = tuple(
                structs.replace(instance, address=self._addresses.get(text, "")) for text, instance in self._served.items()
            )
            if served != self._last_sent:
                await asyncio.to_thread(self._gateway.tell, served)
                self._last_sent = served

    async def _refresh(self) -> None:
        if self._clock.monotonic_s() - self._refreshed_s >= REFRESH_S:
            await self._policies.refresh()
            await self._services.refresh()
            self._refreshed_s = self._clock.monotonic_s()
            self._done = None

    async def _put_policies(self) -> None:
        routes = {route.called: route for route in self._gateway.gateway.routes}
        for member in [*self._members.values()]:
            try:
                if (dns := routes.get(member.namespace)) is not None:
                    await self._put_policy(member, dns)
            except (Refused, InvalidInput) as error:  # other tenants' policies and names go on
                log.warning("the cluster refuses the NetworkPolicy %s: %s", member.key.text, error.message)
        await self._policies.keep_only({*self._members, *(self._staying or ())})

    async def _put_policy(self, member: _Member, dns: GatewayRoute) -> None:
        self._overruled.pop(member.key.text, None)
        leaving = self._gateway.policies(member.namespace).leaving(member.workload) if member.network is not None else ()
        try:
            to_outside = egress_rules(self._outside, own=member.own, leaving=leaving)
        except LimitExceeded as error:
            to_outside = []
            self._overruled[member.key.text] = error.message
        await self._policies.put(instance_policy(member.key, block_of(dns) if member.network is not None else None, to_outside))

    async def _put_dns(self, namespace: str) -> GatewayRoute:
        state = self._gateway.gateway
        routes = {known_route.called: known_route for known_route in state.routes}
        routes[namespace] = await self._put_service(routes.get(namespace) or dns_route(namespace, state.routes, self._shares))
        await self._route([*routes.values()], state.refused)
        return routes[namespace]

    async def _put_routes(self) -> None:
        assert self._staying is not None
        before = self._gateway.gateway.routes
        namespaces = {instance.namespace: instance.own for instance in self._served.values()}
        namespaces |= {member.namespace: member.own for member in self._members.values()}
        if self._staying - self._members.keys() - self._served.keys():  # without a network, and not prepared again
            namespaces = dict.fromkeys(self._inherited, False) | namespaces
        asked = {called for names in self._asked.values() for called in names}
        wanted = WantedNames(namespaces=namespaces, services=self._gateway.services, names=self._gateway.addresses, asked=asked)
        planned, refused = plan_routes(wanted, before, self._shares)
        await self._services.keep_only({service_name(planned_route) for planned_route in planned})
        routes = []
        for route in planned:
            try:
                routes.append(await self._put_service(route))
            except (Refused, InvalidInput) as error:
                log.warning("the cluster refuses the Service %s: %s", service_name(route), error.message)
                routes += [
                    old_route for old_route in before if old_route.called == route.called and old_route.is_dns
                ]  # its pods have its ports
                refused[route.called] = NO_ROOM
        await self._route(routes, refused)

    async def _put_service(self, route: GatewayRoute) -> GatewayRoute:
        """Writes a route's Service, and returns the route with its address.

        A Service that others deleted gets its address back if that is still free: pods and programs remember it.
        """
        try:
            service = await self._services.put(
                service_of(route), creating={"clusterIP": route.address} if route.address else None
            )
        except InvalidInput:
            if not route.address or service_name(route) in self._services:
                raise
            service = await self._services.put(service_of(route))
        return structs.replace(route, address=service["spec"]["clusterIP"])

    async def _route(self, routes: list[GatewayRoute], refused: dict[str, str]) -> None:
        state = GatewayState(routes=tuple(routes), refused=refused, closed=tuple(map(str, self._outside.closed)))
        if state != self._gateway.gateway:
            await asyncio.to_thread(self._gateway.route, state)


def _served(instance: str, network: Network) -> ServedInstance:
    return ServedInstance(
        address="",
        namespace=network.namespace,
        names=network.names,
        alias=network.alias,
        own=network.own,
        instance=instance,
        ports=network.listens,
        udp_ports=network.datagrams,
    )
