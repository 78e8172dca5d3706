"""Works out what an Instance's pod needs for its network: whom it asks for names, and what it waits for. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address
from pathlib import Path

from veil.agent.plan.keys import DesiredInstance
from veil.agent.plan.network_spec import Network, network_of
from veil.agent.plan.resolvers import names_conf
from veil.errors import InvalidInput
from veil.pods.network import knock
from veil.rollout.names import instance_name
from veil.services.routes import CLOSED_PORT, OPEN_PORT
from veil.types import Obj

GATE = "veil-gate"
"""This init container of a stranger's pod ends once the pod's NetworkPolicy holds. Some network plugins start a pod before."""

NOBODY = 65534
KNOCK_MEMORY = "128Mi"
"""Python needs some 10 MiB; the rest is for the files that it maps."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodNetwork:
    """Holds the fields of a pod that are about its network."""

    dns_config: Obj
    gate: Obj | None = None

    def applied(self, spec: Obj) -> Obj:
        """Returns a pod's ``spec`` with these fields."""
        first = {"initContainers": [self.gate, *spec.get("initContainers", ())]} if self.gate else {}
        return spec | {"dnsPolicy": "None", "dnsConfig": self.dns_config} | first


def asked_network(desired: DesiredInstance) -> Network | None:
    """Returns what the template asks of the network; None for loopback alone. Raises InvalidInput."""
    names = (instance_name(desired.workload, desired.key.generation, desired.key.replica), desired.workload)
    try:
        return network_of(desired.spec, Path(desired.key.text), desired.namespace, names, own=desired.own)
    except (KeyError, TypeError, ValueError) as error:
        raise InvalidInput("the template's network settings are invalid") from error


def pod_network(network: Network | None, *, own: bool, gateway: str, image: str) -> PodNetwork:
    """Returns the fields for a pod whose namespace reaches the gateway at the address ``gateway``."""
    expected = [f"{knock.OPEN}={gateway}:{OPEN_PORT}", f"{knock.CLOSED}={gateway}:{CLOSED_PORT}"]
    gate = None if own else knocking(GATE, image, ["expect", "0", *expected], requests={"cpu": "0", "memory": "0"})
    if network is None:
        return PodNetwork(dns_config={"nameservers": ["127.0.0.1"]}, gate=gate)
    # The node's own search domains are the cluster's, so no namespace gets them.
    text = network.wishes.applied(names_conf(IPv4Address(gateway), network.namespace, own=False))
    return PodNetwork(dns_config=_dns_config(text), gate=gate)


def knocking(name: str, image: str, arguments: Sequence[str], *, requests: Obj) -> Obj:
    """Returns a container that runs :mod:`veil.pods.network.knock`, within PodSecurity ``restricted``."""
    return {
        "name": name,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["python", "-m", knock.__name__, *arguments],
        "resources": {"requests": requests, "limits": {"memory": KNOCK_MEMORY}},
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


def _dns_config(resolv_conf: str) -> Obj:
    lines = [line.split() for line in resolv_conf.splitlines()]

    def said(word: str) -> list[str]:
        return [value for line in lines if line[0] == word for value in line[1:]]

    options = [dict(zip(("name", "value"), one.split(":", 1), strict=False)) for one in said("options")]
    config = {"nameservers": said("nameserver") or ["127.0.0.1"], "searches": said("search"), "options": options}
    return {field: value for field, value in config.items() if value}
