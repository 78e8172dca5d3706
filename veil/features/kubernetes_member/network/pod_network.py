"""Works out what an Instance's pod needs for its network: which DNS server it asks, and what it waits for. Pure."""

import inspect
from collections.abc import Sequence
from dataclasses import dataclass, replace
from ipaddress import IPv4Address
from pathlib import Path

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.kubernetes_member.limits import with_limits
from veil.features.kubernetes_member.network import knock
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.network_spec import Network, network_of
from veil.host.agent.plan.resolvers import names_conf
from veil.host.services.routes import CLOSED_PORT, OPEN_PORT
from veil.model.kube_rules.quantity import parse_cpu
from veil.model.rollout.names import instance_name

GATE = "veil-gate"
"""This init container ends once the pod reaches the gateway and, for another operator's pod, once its NetworkPolicy holds.

Some network plugins start a pod before either, and programs ask for names as soon as they start.
"""

OWN_GATE_S = 10
"""How long a pod of the operator's own waits for the gateway. It may need no name at all."""

NOBODY = 65534
KNOCK_LIMITS_LEAST = {"cpu": "250m", "memory": "128Mi"}
"""The least limits of the gate.

Python needs some 10 MiB; the rest is for the files that it maps. Less CPU would delay each start.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class GatewayNetwork:
    """Holds the fields of a pod that are about its network."""

    address: str
    """The gateway's address for the pod's namespace, which stands for the node's."""
    dns_config: Obj
    gate: Obj | None = None
    pull_secrets: tuple[str, ...] = ()
    """The Secrets for the gate's image. A kubelet tries them for all images of a pod, so other operators' pods get none."""

    def applied(self, spec: Obj) -> Obj:
        """Returns a pod's ``spec`` with these fields."""
        gate = self.gate and self.gate | {"resources": _gate_resources(spec["containers"])}
        first = {"initContainers": [gate, *spec.get("initContainers", ())]} if gate else {}
        logins = [*spec.get("imagePullSecrets", ()), *({"name": secret} for secret in self.pull_secrets)]
        return (
            spec | {"dnsPolicy": "None", "dnsConfig": self.dns_config} | first | ({"imagePullSecrets": logins} if logins else {})
        )


def asked_network(desired: DesiredInstance) -> Network | None:
    """Returns what the template asks of the network; None for loopback alone. Raises InvalidInput."""
    names = (instance_name(desired.workload, desired.key.generation, desired.key.replica), desired.workload)
    try:
        network = network_of(desired.spec, Path(desired.key.text), desired.namespace, names, own=desired.own)
    except (KeyError, TypeError, ValueError) as error:
        raise InvalidInput("the template's network settings are invalid") from error
    return network and replace(network, alias=desired.alias)


def pod_network(network: Network | None, settings: KubernetesSettings, *, own: bool, gateway: str) -> GatewayNetwork:
    """Returns the fields for a pod whose namespace reaches the gateway at the address ``gateway``."""
    if network is None and own:
        return GatewayNetwork(address=gateway, dns_config=_dns_config(""))
    is_open = f"{knock.OPEN}={gateway}:{OPEN_PORT}"
    is_closed = f"{knock.CLOSED}={gateway}:{CLOSED_PORT}"
    arguments = ["await", str(OWN_GATE_S), is_open] if own else ["expect", "0", is_open, is_closed]
    # The node's own search domains are the cluster's, so no namespace gets them.
    text = network.wishes.applied(names_conf(IPv4Address(gateway), network.namespace, own=False)) if network else ""
    return GatewayNetwork(
        address=gateway,
        dns_config=_dns_config(text),
        gate=knocking(GATE, arguments, settings, own=own),
        pull_secrets=settings.image_pull_secrets if own else (),
    )


def knocking(name: str, arguments: Sequence[str], settings: KubernetesSettings, *, own: bool) -> Obj:
    """Returns a container that runs :mod:`.network.knock`, within PodSecurity ``restricted``. It lacks its resources.

    A pod that is not the operator's ``own`` has no pull secrets, and uses the gate's image if there is one. That has only Python.
    """
    image = settings.image
    program = ["python", "-m", "veil.pods.network.knock"]
    if settings.gate_image and not own:
        image = settings.gate_image
        program = ["python3", "-c", inspect.getsource(knock)]
    return {
        "name": name,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": [*program, *arguments],
        "securityContext": {
            "runAsUser": NOBODY,
            "runAsGroup": NOBODY,
            "runAsNonRoot": True,
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }


def _gate_resources(containers: Sequence[Obj]) -> Obj:
    """Returns the gate's ``resources``.

    The gate requests what the largest container does. That adds nothing to the pod's sum, and is within a LimitRange.
    """
    requests = [container.get("resources", {}).get("requests", {}) for container in containers]
    largest = {
        name: max((request.get(name, "0") for request in requests), key=parse_cpu)
        for name in ("cpu", "memory", "ephemeral-storage")
    }
    return with_limits(largest, least=KNOCK_LIMITS_LEAST)


def _dns_config(resolv_conf: str) -> Obj:
    lines = [line.split() for line in resolv_conf.splitlines()]

    def values_of(word: str) -> list[str]:
        return [value for line in lines if line[0] == word for value in line[1:]]

    options = [dict(zip(("name", "value"), option.split(":", 1), strict=False)) for option in values_of("options")]
    config = {"nameservers": values_of("nameserver") or ["127.0.0.1"], "searches": values_of("search"), "options": options}
    return {field: value for field, value in config.items() if value}
