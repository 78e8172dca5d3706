"""Tests whether the cluster enforces NetworkPolicies: many accept them and enforce none.

One pod listens at three ports. A second one may connect to all, and has to succeed. A third has the rules of a stranger's
Instance, and one port each that both ends allow, that its own policy forbids, and that the listener's forbids. It has to get
through to the first alone, and neither to the API server nor to its own machine. Where the gate's image is not simply
that of these pods, a fourth one has to start with it, without pull secrets.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from ipaddress import ip_address
from typing import NamedTuple, TypeVar

from veil.base.concurrency.loops import Backoff
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Obj, Random
from veil.errors import VeilError
from veil.features.kubernetes_member.kinds import NETWORK_POLICIES, NO_IMAGE, PODS
from veil.features.kubernetes_member.limits import with_limits
from veil.features.kubernetes_member.marks import ROLE, PodRole
from veil.features.kubernetes_member.namespace import NamespaceObjects
from veil.features.kubernetes_member.network import knock
from veil.features.kubernetes_member.network.pod_network import KNOCK_LIMITS_LEAST, knocking
from veil.features.kubernetes_member.network.policies import OutsideRules, PortSpan, egress_rules, network_policy, ports_of

log = logging.getLogger(__name__)

T = TypeVar("T")

PASSED_S = 3600.0
"""How long a trial that has passed counts. Each stranger's pod also tries its own policy before it starts."""

FAILED_S = (15.0, 900.0)
"""How long the node waits after a trial that has not passed: at first, and at most."""

SETTLE_S = 20
"""How long the network plugin has to put the policies of a new pod into effect."""

DEADLINE_S = 180
"""How long a whole trial may take, with the download of Veil's image to a machine that lacks it."""

REQUESTS = {"cpu": "100m", "memory": "128Mi"}
"""What a pod of the trial requests. It needs less, but a LimitRange may have a minimum."""

LOOK_S = 0.3
PART = "veil.dev/trial"
NO_INGRESS = 7001
NO_EGRESS = 7003
ALLOWED = 7002
"""The listener's ports. The allowed one ends a range of ports, as those of the gateway do."""

API_SERVER = "$(KUBERNETES_SERVICE_HOST):$(KUBERNETES_SERVICE_PORT)"
KUBELET_PORT = 10250
OWN_MACHINE = f"$(MACHINE):{KUBELET_PORT}"
"""The kubelet replaces the variables. Kubernetes lets a network plugin exempt a pod's own machine from policies."""

_OWN_ALONE = "only this operator's instances run here"


class TrialVerdict(NamedTuple):
    """Holds the status, reason and message of the node's condition ``Isolated``. They name no machine and no address."""

    is_ok: bool
    reason: str
    message: str = ""


UNTRIED = TrialVerdict(False, "Trying", f"NetworkPolicies are being tried; until then {_OWN_ALONE}")
ENFORCED = TrialVerdict(True, "Enforced")
NOT_ENFORCED = TrialVerdict(
    False,
    "NotEnforced",
    f"the cluster does not enforce NetworkPolicies between pods, or towards their own machine, so {_OWN_ALONE}: "
    "use a network plugin that does",
)
PUBLIC_ADDRESSES = TrialVerdict(
    False,
    "ClusterReachable",
    f"instances would reach the cluster's pods, machines or API server, so {_OWN_ALONE}: name their networks in "
    "VEIL_KUBERNETES_CLOSED",
)
NO_GATE = TrialVerdict(
    False,
    "GateImageUnusable",
    f"a pod without pull secrets cannot run the gate's image, so {_OWN_ALONE}: name a public image with Python in "
    "VEIL_KUBERNETES_GATE_IMAGE",
)
NOT_FINISHED = TrialVerdict(
    False, "TrialNotFinished", f"the trial of NetworkPolicies did not finish, so {_OWN_ALONE}: the node's log says why"
)


class PolicyTrial:
    """Knows whether other operators' Instances are isolated here. :meth:`run` has to run, and calls ``on_change`` on a change."""

    def __init__(
        self,
        namespace: NamespaceObjects,
        random: Random,
        *,
        settings: KubernetesSettings,
        on_change: Callable[[], None] = lambda: None,
    ) -> None:
        self._namespace = namespace
        self._random = random
        self._settings = settings
        self._outside = OutsideRules(closed=settings.closed)
        self._on_change = on_change
        self.verdict = UNTRIED

    @property
    def is_isolating(self) -> bool:
        return self.verdict.is_ok

    async def run(self) -> None:
        """Tries again and again until it is cancelled. A trial that does not finish leaves an earlier verdict in force."""
        backoff = Backoff(*FAILED_S, random=self._random)
        while True:
            verdict = await self.try_once()
            if verdict != self.verdict and (verdict != NOT_FINISHED or self.verdict == UNTRIED):
                log.log(
                    logging.INFO if verdict.is_ok else logging.WARNING, "%s", verdict.message or "NetworkPolicies are enforced"
                )
                self.verdict = verdict
                self._on_change()
            if verdict.is_ok:
                backoff.reset()
            await asyncio.sleep(PASSED_S if verdict.is_ok else backoff.failed())

    async def try_once(self) -> TrialVerdict:
        """Runs one trial, and deletes its objects and those of trials that were interrupted."""
        try:
            await self._clear()
            try:
                async with asyncio.timeout(DEADLINE_S):
                    verdict = await self._run_trial(f"veil-trial-{self._random.bytes(4).hex()}")
            except TimeoutError:
                log.warning("the pods of the trial did not end in %d s: %s", DEADLINE_S, await self._waiting())
                verdict = NOT_FINISHED
            await self._clear()
        except VeilError as error:
            log.warning("NetworkPolicies cannot be tried: %s", error.message)
            return NOT_FINISHED
        return verdict

    async def _run_trial(self, trial: str) -> TrialVerdict:
        names = [f"{trial}-{part}" for part in ("listener", "free", "confined")]
        listener, free, confined = names
        for policy in trial_policies(listener, free, confined, self._outside):
            await self._namespace.create(NETWORK_POLICIES, policy)
        await self._start(listener, ["listen", *map(str, (NO_INGRESS, NO_EGRESS, ALLOWED))])
        (address,) = await self._until([listener], lambda pod: pod["status"].get("phase") == "Running" and pod["status"]["podIP"])
        ports = {port: f"{address}:{port}" for port in (NO_INGRESS, NO_EGRESS, ALLOWED)}
        closed = [f"{knock.CLOSED}={place}" for place in (ports[NO_INGRESS], ports[NO_EGRESS], API_SERVER, OWN_MACHINE)]
        await self._start(free, ["expect", str(SETTLE_S), *(f"{knock.OPEN}={place}" for place in ports.values())])
        await self._start(confined, ["expect", str(SETTLE_S), f"{knock.OPEN}={ports[ALLOWED]}", *closed])
        ends = await self._until([free, confined], _ending)
        ips_by_pod = await self._until(names, lambda pod: [pod["status"].get(field, "") for field in ("podIP", "hostIP")])
        verdict = judge(*ends, addresses=[ip for ips in ips_by_pod for ip in ips if ip], outside=self._outside)
        if not verdict.is_ok:
            log.info("the trial's pods ended with %s", [(end["exitCode"], end.get("message", "")) for end in ends])
        elif self._settings.image_pull_secrets or self._settings.gate_image:
            return await self._try_gate(f"{trial}-gate")
        return verdict

    async def _start(self, name: str, arguments: Sequence[str]) -> None:
        await self._namespace.create(PODS, trial_pod(name, arguments, self._settings))

    async def _try_gate(self, name: str) -> TrialVerdict:
        """Starts a pod as a stranger's gate starts. Its machine has pulled Veil's image, as one with a placeholder has."""
        pod = trial_pod(name, ["expect", "0"], self._settings, own=False)
        beside = {"labelSelector": {"matchLabels": {ROLE: PodRole.TRIAL.value}}, "topologyKey": "kubernetes.io/hostname"}
        pod["spec"]["affinity"] = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [beside]}}
        await self._namespace.create(PODS, pod)
        (verdict,) = await self._until([name], _gate_verdict)
        return verdict

    async def _until(self, names: Sequence[str], look: Callable[[Obj], T | None]) -> list[T]:
        """Returns what ``look`` finds in each of these pods, once it finds something in all."""
        while True:
            pods = {pod["metadata"]["name"]: pod for pod in await self._pods()}
            results = [result for name in names if name in pods and (result := look(pods[name]))]
            if len(results) == len(names):
                return results
            await asyncio.sleep(LOOK_S)

    async def _pods(self) -> list[Obj]:
        return list((await self._namespace.list(PODS, labels=PodRole.TRIAL.selector))["items"])

    async def _waiting(self) -> str:
        """Returns the reasons why the pods wait, such as Unschedulable or ErrImagePull."""
        statuses = [pod["status"] for pod in await self._pods()]
        states = [condition for status in statuses for condition in status.get("conditions", ())]
        states += [
            container["state"].get("waiting", {}) for status in statuses for container in status.get("containerStatuses", ())
        ]
        return ", ".join(sorted({state["reason"] for state in states if state.get("reason")})) or "no reason given"

    async def _clear(self) -> None:
        for resource in (PODS, NETWORK_POLICIES):
            for obj in (await self._namespace.list(resource, labels=PodRole.TRIAL.selector))["items"]:
                await self._namespace.delete(resource, obj["metadata"]["name"])


def trial_pod(name: str, arguments: Sequence[str], settings: KubernetesSettings, *, own: bool = True) -> Obj:
    """Returns a pod that runs :mod:`veil.features.kubernetes_member.network.knock`; unless ``own``, without pull secrets.

    Pure.
    """
    container = knocking("knock", arguments, settings, own=own) | {
        "resources": with_limits(REQUESTS, least=KNOCK_LIMITS_LEAST),
        "env": [{"name": "MACHINE", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}}],
    }
    spec = {
        "containers": [container],
        "imagePullSecrets": [{"name": secret} for secret in settings.image_pull_secrets if own],
        "restartPolicy": "Never",
        "activeDeadlineSeconds": DEADLINE_S,
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
    }
    return {"metadata": _metadata(name), "spec": spec}


def trial_policies(listener: str, free: str, confined: str, outside: OutsideRules) -> list[Obj]:
    """Returns the policies of the three pods with these names. Pure."""

    def pod(name: str) -> list[Obj]:
        return [{"podSelector": {"matchLabels": {PART: name}}}]

    entering = {"from": pod(confined), "ports": ports_of([PortSpan("TCP", ALLOWED, NO_EGRESS)])}
    leaving = {"to": pod(listener), "ports": ports_of([PortSpan("TCP", NO_INGRESS, ALLOWED)])}
    return [
        network_policy(_metadata(listener), ingress=[{"from": pod(free)}, entering], egress=[]),
        network_policy(_metadata(free), ingress=[], egress=[{"to": pod(listener)}]),
        network_policy(_metadata(confined), ingress=[], egress=[leaving, *egress_rules(outside, own=False, leaving=None)]),
    ]


def judge(free: Obj, confined: Obj, *, addresses: Sequence[str], outside: OutsideRules) -> TrialVerdict:
    """Returns the verdict from how the two pods' containers ended, and the addresses of the pods and their machines. Pure."""
    closed = outside.all_closed
    if not all(any(address in network for network in closed) for address in map(ip_address, addresses) if address.version == 4):
        return PUBLIC_ADDRESSES
    if free["exitCode"] == confined["exitCode"] == 0:
        return ENFORCED
    reached = [target for target in confined.get("message", "").split() if target.startswith(f"{knock.CLOSED}=")]
    if any(target.endswith((f":{NO_INGRESS}", f":{NO_EGRESS}", f":{KUBELET_PORT}")) for target in reached):
        return NOT_ENFORCED
    return PUBLIC_ADDRESSES if reached else NOT_FINISHED


def _metadata(name: str) -> Obj:
    return {"name": name, "labels": {ROLE: PodRole.TRIAL.value, PART: name}}


def _ending(pod: Obj) -> Obj | None:
    return next((container["state"].get("terminated") for container in pod["status"].get("containerStatuses", ())), None)


def _gate_verdict(pod: Obj) -> TrialVerdict | None:
    if ending := _ending(pod):
        return NO_GATE if ending["exitCode"] else ENFORCED
    reasons = {container["state"].get("waiting", {}).get("reason") for container in pod["status"].get("containerStatuses", ())}
    return NO_GATE if reasons & NO_IMAGE else None
