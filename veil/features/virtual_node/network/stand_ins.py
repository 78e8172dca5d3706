"""Keeps a stand-in for each Pod, and accepts their links. After a restart it finds all that it needs in the cluster."""

import asyncio
import contextlib
import hmac
import logging
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property, partial
from ipaddress import IPv4Address

import msgspec

from veil.base.concurrency.loops import restart_on_error
from veil.base.types import Obj
from veil.client.kinds import CORE_NODES, CORE_SECRETS, CORE_SERVICES, KUBERNETES_POLICIES, PODS, Resource
from veil.client.kubeconfig import KubeConfig
from veil.client.mirror import Mirror
from veil.errors import AlreadyExists, Forbidden, InvalidInput, NotFound, Refused
from veil.features.virtual_node.cluster import OwnKubernetes, WatchScope, delete_object
from veil.features.virtual_node.network import objects, policies
from veil.features.virtual_node.network.api_proxy import serving_context
from veil.features.virtual_node.network.junction import Junction
from veil.features.virtual_node.network.keys import DerivedAuthority, link_secret
from veil.features.virtual_node.network.link import DUMMY_TOKEN, SERVER_NAME, StandInRules, end_when_silent, service_key
from veil.features.virtual_node.network.objects import CATCHES_ALL, COPIED_LABELS, POD_READY, stand_in_name
from veil.features.virtual_node.network.policies import STAND_IN
from veil.features.virtual_node.settings import VirtualNodeSettings
from veil.host.uplink.frames import TCP, UDP, FlowTarget

log = logging.getLogger(__name__)

GREETING_S = 10.0
REPORT_S = 30.0
"""How often links are checked. A running Pod gets an Event when two checks in a row find it without its network."""

EVERYWHERE = "0.0.0.0/0"
STRATEGIC = "application/strategic-merge-patch+json"


class StandInLost(Refused):
    """A Pod that has started has lost its address for good."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodNetwork:
    """Holds a remote Pod's address, the fields of its spec, and the token and ca.crt of its service account."""

    address: str
    spec: Obj
    token: str
    authority: str


class _Greeting(msgspec.Struct):
    pod: str
    secret: str
    uid: str
    address: str


class _Namespace:
    """Follows the pods and Services of a namespace while it has stand-ins."""

    def __init__(self, scope: WatchScope) -> None:
        self.pods = Mirror(scope, PODS)
        self.services = Mirror(scope, CORE_SERVICES)
        self.tasks = [
            asyncio.create_task(restart_on_error("a namespace's mirror", mirror.run)) for mirror in (self.pods, self.services)
        ]

    @cached_property
    def reached(self) -> tuple[list[str], list[str]]:
        return policies.pod_addresses(self.pods.objects.values()), policies.service_ports(self.services.objects.values())

    def close(self) -> None:
        for task in self.tasks:
            task.cancel()


@dataclass(slots=True)
class _Served:
    namespace: str
    authority: DerivedAuthority
    junction: Junction
    greeting: _Greeting | None = None
    certificate: str = ""
    catches_all: bool = False
    is_known: bool = False
    """True once its rules can be written."""


class StandIns:
    """Serves the network of all Pods. It calls ``changed`` with the uid of a Pod that needs another :meth:`ensure`."""

    def __init__(
        self, settings: VirtualNodeSettings, cluster: OwnKubernetes, veil: KubeConfig, changed: Callable[[str], None]
    ) -> None:
        self._settings = settings
        self._cluster = cluster
        self._veil = veil
        self._changed = changed
        self._client = cluster.client
        self._authority = DerivedAuthority(settings.key, "link")
        self._served: dict[str, _Served] = {}
        self._removed: set[str] = set()
        self._namespaces: dict[str, _Namespace] = {}
        self._policies = Mirror(WatchScope(self._client), KUBERNETES_POLICIES, key="uid")
        self._api = Mirror(WatchScope(self._client, "default", "metadata.name=kubernetes"), CORE_SERVICES)
        self._nodes = Mirror(WatchScope(self._client), CORE_NODES)
        self._needs_nodes = asyncio.Event()
        self._policies.subscribe(self._on_policy, self._wake_all)
        self._api.subscribe(lambda _: None, self._wake_all)
        self._nodes.subscribe(self._on_node)

    async def run(self) -> None:
        """Serves links until it is cancelled."""
        context = serving_context(self._authority.issue([SERVER_NAME]))
        server = await asyncio.start_server(
            self._accept, self._settings.address, self._settings.link_port, ssl=context, ssl_handshake_timeout=GREETING_S
        )
        try:
            async with asyncio.TaskGroup() as group:
                for work in (self._policies.run, self._api.run, self._check_periodically):
                    group.create_task(work())
                await self._needs_nodes.wait()
                await self._nodes.run()
        finally:
            server.close()
            for uid in list(self._served):
                self._forget(uid)

    def is_linked(self, uid: str) -> bool:
        """True if connections pass between the Pod's stand-in and its host."""
        return uid in self._served and self._served[uid].junction.is_linked

    async def ensure(self, pod: Obj, *, started: bool) -> PodNetwork | None:
        """Makes the stand-in fit the Pod, and returns None until it has an address. ``started``: the remote Pod exists.

        Raises InvalidInput if it cannot be made or does not start, StandInLost, and what the API server answers.
        """
        served = self._serve(pod)
        address = pod.get("status", {}).get("podIP", "") if started else ""
        namespace_view = self._namespaces[served.namespace]
        if started:
            served.junction.attach_soon()
        mirrors = self._policies, self._api, namespace_view.pods, namespace_view.services
        try:
            if all(mirror.is_current for mirror in mirrors):
                address = await self._keep(pod, served, address, started=started)
            elif denied := next((mirror.problem for mirror in mirrors if isinstance(mirror.problem, Forbidden)), None):
                raise InvalidInput(denied.message)
        except (Forbidden, InvalidInput) as error:
            raise InvalidInput(f"the Pod's stand-in {stand_in_name(pod)} cannot run: {error.message}") from error
        if not address:
            return None
        network = self._settings.network
        ranges = [cidr for cidr in (*network.ranges, network.dns and f"{network.dns}/32") if cidr and ":" not in cidr]
        uplink = {"address": address, "networks": [EVERYWHERE] if served.catches_all else ranges}
        return PodNetwork(address=address, spec={"uplink": uplink}, token=DUMMY_TOKEN, authority=served.authority.pem)

    async def remove(self, pod: Obj) -> None:
        """Ends the Pod's network. Raises what the API server answers."""
        uid = pod["metadata"]["uid"]
        namespace = pod["metadata"]["namespace"]
        name = stand_in_name(pod)
        self._forget(uid)
        if uid in self._removed:
            return
        with contextlib.suppress(Forbidden):  # the namespace is not opened: what exists there is deleted with its Pod
            if (stand_in := await self._client.find(PODS, name, namespace)) is not None:
                await delete_object(self._client, PODS, stand_in, grace_s=0)
            await self._keep_link_policy(pod, is_needed=False)
        self._removed.add(uid)

    # objects

    async def _keep(self, pod: Obj, served: _Served, pod_address: str, *, started: bool) -> str:
        """Creates or updates the stand-in, and returns its address; empty if it has none yet."""
        name = stand_in_name(pod)
        user_policies = [policy for policy in self._policies.objects.values() if not _pod_of(policy)]
        stand_in = self._namespaces[served.namespace].pods.objects.get(name) or await self._client.find(
            PODS, name, served.namespace
        )
        is_over = stand_in is not None and (policies.has_ended(stand_in) or "deletionTimestamp" in stand_in["metadata"])
        if started and (stand_in is None or is_over):
            raise StandInLost(f"the Pod has lost its address, because its stand-in {name} was deleted or evicted")
        labels = policies.labels_for(pod, user_policies)
        is_limited = policies.limits_egress(user_policies, served.namespace, labels)
        served.catches_all |= is_limited or (stand_in is not None and CATCHES_ALL in stand_in["metadata"].get("annotations", {}))
        self._learn(pod, served)
        await self._keep_link_policy(pod, is_needed=is_limited)
        marks = objects.marks_of(labels, catches_all=served.catches_all)
        if stand_in is None:
            await self._create(pod, marks)
            return ""
        if is_over:
            await delete_object(self._client, PODS, stand_in, grace_s=0)
            return ""
        greeting = served.greeting if served.greeting and served.greeting.uid == stand_in["metadata"]["uid"] else None
        address = policies.address_of(stand_in) or (
            greeting.address if greeting else ""
        )  # its kubelet reports it up to a second later
        if pod_address and address not in ("", pod_address):
            raise StandInLost(f"the Pod has lost its address, because its stand-in {name} has got another one")
        if not started and greeting is None and (hindrance := _hindrance(stand_in)):
            raise InvalidInput(hindrance)
        with contextlib.suppress(NotFound):  # the mirror is about to say so
            await self._follow(pod, stand_in, marks)
        return address or pod_address

    async def _create(self, pod: Obj, marks: Obj) -> None:
        stand_in = objects.stand_in_of(pod, self._settings, marks, self._authority.pem)
        await self._add(CORE_SECRETS, objects.secret_of(pod, self._settings))
        try:
            await self._add(PODS, stand_in)
        except Forbidden as error:
            if "limits.cpu" not in error.message:
                raise
            stand_in["spec"]["containers"][0]["resources"]["limits"]["cpu"] = "250m"  # it slows the start, but a quota demands it
            await self._add(PODS, stand_in)

    async def _add(self, resource: Resource, obj: Obj) -> None:
        with contextlib.suppress(AlreadyExists):
            await self._client.create(resource, obj, obj["metadata"]["namespace"])

    async def _keep_link_policy(self, pod: Obj, *, is_needed: bool) -> None:
        key = pod["metadata"]["namespace"], stand_in_name(pod)
        existing = [
            policy
            for policy in self._policies.objects.values()
            if (policy["metadata"]["namespace"], policy["metadata"]["name"]) == key
        ]
        if is_needed and not existing:
            await self._add(KUBERNETES_POLICIES, objects.link_policy_of(pod, self._settings))
        elif existing and not is_needed:
            await delete_object(self._client, KUBERNETES_POLICIES, existing[0])

    async def _follow(self, pod: Obj, stand_in: Obj, marks: Obj) -> None:
        """Gives the stand-in its labels, and the Pod's readiness."""
        metadata = stand_in["metadata"]
        patch = partial(self._client.patch, PODS, metadata["name"], namespace=metadata["namespace"])
        if any(not wanted.items() <= metadata.get(kind, {}).items() for kind, wanted in marks.items()):
            before = dict.fromkeys(metadata.get("annotations", {}).get(COPIED_LABELS, STAND_IN).split(","))
            await patch({"metadata": marks | {"labels": before | marks["labels"]}})
        is_ready = _is_true(pod, "Ready") and "deletionTimestamp" not in pod["metadata"]
        if is_ready != _is_true(stand_in, POD_READY):
            await patch(
                {"status": {"conditions": [{"type": POD_READY, "status": str(is_ready)}]}}, form=STRATEGIC, subresource="status"
            )

    # what is followed

    def _serve(self, pod: Obj) -> _Served:
        uid = pod["metadata"]["uid"]
        namespace = pod["metadata"]["namespace"]
        if namespace not in self._namespaces:
            space = _Namespace(WatchScope(self._client, namespace))
            self._namespaces[namespace] = space
            for mirror in (space.pods, space.services):
                mirror.subscribe(partial(self._on_object, space), partial(self._wake_all, namespace))
        if uid not in self._served:
            space = self._namespaces[namespace]
            junction = Junction(self._veil, uid, lambda: self._rules(served, space), partial(self._changed, uid))
            served = _Served(namespace, DerivedAuthority(self._settings.key, f"api {uid}"), junction)
            self._served[uid] = served
            self._removed.discard(uid)
        return self._served[uid]

    def _forget(self, uid: str) -> None:
        if (served := self._served.pop(uid, None)) is not None:
            served.junction.close()
            if all(other.namespace != served.namespace for other in self._served.values()):
                self._namespaces.pop(served.namespace).close()

    def _on_object(self, space: _Namespace, obj: Obj) -> None:
        vars(space).pop("reached", None)
        self._review_rules(obj["metadata"]["namespace"])
        if (uid := _pod_of(obj)) in self._served:
            self._changed(uid)

    def _on_node(self, _: Obj) -> None:
        vars(self).pop("_inner_ranges", None)
        self._review_rules()

    def _on_policy(self, policy: Obj) -> None:
        if not (uid := _pod_of(policy)):
            self._wake_all()
        elif uid in self._served:
            self._changed(uid)

    def _wake_all(self, namespace: str = "") -> None:
        for uid in [uid for uid, served in self._served.items() if namespace in ("", served.namespace)]:
            self._changed(uid)

    async def _check_periodically(self) -> None:
        """Forgets Pods that are gone, and reports those that run without their network."""
        before: set[str] = set()
        while True:
            await asyncio.sleep(REPORT_S)
            pods = dict(self._cluster.pods.objects)
            self._removed &= pods.keys()
            for uid in self._served.keys() - pods.keys():
                self._forget(uid)
            unlinked = {uid: served.junction for uid, served in self._served.items() if not served.junction.is_linked}
            for uid in before & unlinked.keys():
                problem = unlinked[uid].problem if unlinked[uid].has_stand_in else "its stand-in does not reach the virtual node"
                if problem and _has_running_container(pods[uid]):
                    await self._cluster.report(pods[uid], "NetworkNotReady", f"the Pod has no network: {problem}")
            before = set(unlinked)

    # links

    @property
    def _api_address(self) -> str:
        return str(next((service["spec"]["clusterIP"] for service in self._api.objects.values()), ""))

    @cached_property
    def _inner_ranges(self) -> list[str]:
        return policies.inner_ranges(self._settings.network.ranges, self._nodes.objects.values())

    def _learn(self, pod: Obj, served: _Served) -> None:
        if not served.certificate and self._api_address and objects.uses_api(pod, self._settings):
            names = ["kubernetes", "kubernetes.default", "kubernetes.default.svc"]
            served.certificate = served.authority.issue(
                [*names, f"{names[-1]}.{self._settings.network.domain}"], [self._api_address]
            )
        if served.catches_all:
            self._needs_nodes.set()
        served.is_known = True
        served.junction.review_rules()

    def _review_rules(self, namespace: str = "") -> None:
        for served in self._served.values():
            if namespace in ("", served.namespace):
                served.junction.review_rules()

    def _rules(self, served: _Served, space: _Namespace) -> StandInRules:
        (pods, services) = space.reached
        settings = self._settings
        dns = [service_key(FlowTarget(protocol, settings.network.dns, 53)) for protocol in (TCP, UDP)]
        return StandInRules(
            pods=[address for address in pods if address != settings.address],
            services=[service for service in (*dns, *services) if not service.startswith(f"{settings.link_host}:")],
            api=self._api_address,
            certificate=served.certificate,
            catch_all=served.catches_all,
            closed=self._inner_ranges if served.catches_all and self._nodes.objects else [EVERYWHERE],
        )

    async def _accept(self, reader: asyncio.StreamReader, link: asyncio.StreamWriter) -> None:
        try:
            async with asyncio.timeout(GREETING_S):
                greeting = msgspec.json.decode(await reader.readline(), type=_Greeting)
            IPv4Address(greeting.address)
            if not hmac.compare_digest(greeting.secret.encode(), link_secret(self._settings.key, greeting.pod).encode()):
                raise ValueError("its secret is wrong")
            if (served := self._served.get(greeting.pod)) is not None and served.is_known:
                end_when_silent(link.get_extra_info("socket"))
                if served.greeting != greeting:
                    served.greeting = greeting
                    self._changed(greeting.pod)
                await served.junction.serve(reader, link)
        except (OSError, ValueError, msgspec.DecodeError) as error:
            log.info("a link is refused: %r", error)
        finally:
            link.transport.abort()


def _pod_of(obj: Obj) -> str:
    return str(obj["metadata"].get("labels", {}).get(STAND_IN, ""))


def _has_running_container(pod: Obj) -> bool:
    status = pod.get("status", {})
    return any(
        "running" in container["state"]
        for kind in ("initContainerStatuses", "containerStatuses")
        for container in status.get(kind, ())
    )


def _is_true(pod: Obj, condition: str) -> bool:
    return any((entry["type"], entry["status"]) == (condition, "True") for entry in pod.get("status", {}).get("conditions", ()))


def _hindrance(stand_in: Obj) -> str:
    """Returns why a stand-in does not start; empty while it is on its way."""
    status = stand_in.get("status", {})
    causes = [
        condition
        for condition in status.get("conditions", ())
        if (condition["type"], condition["status"]) == ("PodScheduled", "False")
    ]
    causes += [
        container["state"]["waiting"] for container in status.get("containerStatuses", ()) if "waiting" in container["state"]
    ]
    return next((f"{cause.get('reason')}: {cause['message']}" for cause in causes if cause.get("message")), "")
