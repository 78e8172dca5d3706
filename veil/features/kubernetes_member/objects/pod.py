"""Writes the spec of an Instance's pod. It passes the PodSecurity level ``baseline``."""

from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Any

from veil.base.types import Obj
from veil.errors import Forbidden
from veil.features.kubernetes_member.objects.claims import CLAIMS_GROUP
from veil.features.kubernetes_member.objects.figures import resources_of
from veil.features.kubernetes_member.objects.images import image_of
from veil.features.kubernetes_member.objects.probes import probes_and_hooks
from veil.features.kubernetes_member.objects.secret_values import SecretValues
from veil.features.kubernetes_member.objects.surroundings import PodSurroundings
from veil.features.kubernetes_member.objects.variables import env_of, words_of
from veil.features.kubernetes_member.objects.volumes import PodVolumes
from veil.host.agent.plan.addresses import LOOPBACK
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.spec import InstancePlan, Planned
from veil.host.agent.volumes.directories import VolumeKind
from veil.host.runtime.classes import RUNC
from veil.host.runtime.isolation import CAPABILITIES, OPEN_TO_ALL_USERS
from veil.model.manifest.kubernetes.pods import expands_as_kubelet
from veil.model.manifest.runtime_class import class_of
from veil.model.wire.names import is_label
from veil.model.wire.needs import ContainerResources

LOST_MACHINE_TOLERATED_S = 5
"""How long a pod stays on a machine that its cluster has lost. Kubernetes' own 300 s are ten of Veil's leases."""

_LOST = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


@dataclass(frozen=True, slots=True, kw_only=True)
class PodWriter:
    """Writes one pod, and adds what must not appear in it to ``values``."""

    desired: DesiredInstance
    plan: InstancePlan
    surroundings: PodSurroundings
    values: SecretValues

    def spec(self, *, logins: str) -> Obj:
        """Returns the spec without its restart policy. ``logins`` is the Secret for its images, or empty.

        Raises Forbidden; KeyError, TypeError, ValueError.
        """
        template = self.plan.template
        plan = self.plan
        surroundings = self.surroundings
        volumes = PodVolumes(plan, self.values)
        inits = zip(plan.inits, template.get("initContainers") or (), strict=True)
        containers = zip(plan.containers, template["containers"], strict=True)
        spec = {
            **self._runtime_class(),
            "initContainers": [self._container(planned, declared, volumes) for planned, declared in inits],
            "containers": [self._container(planned, declared, volumes) for planned, declared in containers],
            "volumes": volumes.all(),
            "imagePullSecrets": [{"name": logins}] if logins else [],
            "hostname": plan.containers[0].spec.hostname.partition(".")[0],  # a subdomain would show the cluster's own namespace
            **({"shareProcessNamespace": True} if template.get("shareProcessNamespace") else {}),
            "hostAliases": _aliases(template),
            "dnsPolicy": "None",  # the cluster's own DNS would tell the names of the organisation's services
            "dnsConfig": {"nameservers": [LOOPBACK.own]},
            "terminationGracePeriodSeconds": self._grace_s,
            "securityContext": self._pod_security(),
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            "priorityClassName": surroundings.settings.instance_priority,
            "tolerations": [
                {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": LOST_MACHINE_TOLERATED_S}
                for key in _LOST
            ],
        }
        return _searching_in_lower_case(surroundings.with_network(spec))

    @property
    def _grace_s(self) -> int:
        return min(self.plan.grace_s, int(self.surroundings.grace_max_s))

    def _runtime_class(self) -> Obj:
        wanted = class_of(self.desired.spec)
        offered = self.surroundings.settings.runtime_classes or ((RUNC, ""),)
        class_name = next((cluster_name for name, cluster_name in offered if wanted in ("", name)), None)
        if class_name is None:
            raise Forbidden(
                "this node does not offer the template's runtime class",
                hint="its operator lists runtime classes in VEIL_KUBERNETES_RUNTIME_CLASSES",
            )
        return {"runtimeClassName": class_name} if class_name else {}

    def _pod_security(self) -> Obj:
        """Returns the pod's ``securityContext``.

        An fsGroup makes a kubelet change the modes of all files, so a pod has one only for claims or by podRules.
        """
        fields: Obj = {
            "seccompProfile": {"type": "RuntimeDefault"},
            "supplementalGroups": list(dict.fromkeys(self.plan.containers[0].spec.groups)),
            "sysctls": [{"name": name, "value": value} for name, value in OPEN_TO_ALL_USERS.items()],
        }
        volumes = [volume for volume in self.plan.volumes if volume.kind is not VolumeKind.EMPTY_DIR]
        if any(volume.kind is VolumeKind.CLAIM or volume.file_group is not None for volume in volumes):
            group = int((self.desired.spec.get("securityContext") or {}).get("fsGroup", CLAIMS_GROUP))
            fields |= {"fsGroup": group, "fsGroupChangePolicy": "OnRootMismatch"}
        return fields

    def _container(self, planned: Planned, declared: Mapping[str, Any], volumes: PodVolumes) -> Obj:
        if not is_label(planned.name):
            raise ValueError("a container's name is invalid")
        spec = planned.spec
        surroundings = self.surroundings
        node_address = surroundings.node_address if self.plan.network is not None else None
        fields = {
            "name": planned.name,
            **image_of(planned, self.surroundings.pins, own=self.plan.own),
            "command": words_of(declared.get("command") or (), spec.env, as_kubelet=expands_as_kubelet(self.desired.spec)),
            "args": words_of(declared.get("args") or (), spec.env, as_kubelet=expands_as_kubelet(self.desired.spec)),
            "workingDir": spec.workdir,
            "env": env_of(planned, self.values, node_address=node_address),
            "resources": self._resources(planned),
            "volumeMounts": volumes.mounts_of(declared),
            "securityContext": _security(planned),
        }
        if planned.init and not planned.sidecar:
            return fields
        fields |= probes_and_hooks(planned, grace_s=self._grace_s, grace_max_s=int(surroundings.grace_max_s))
        return fields | {"ports": _ports(declared)} | ({"restartPolicy": "Always"} if planned.sidecar else {})

    def _resources(self, planned: Planned) -> Obj:
        """Returns a container's ``resources``.

        An init container that is no sidecar gets what the containers have together, so it adds nothing to the pod's sum.
        """
        resources = self.desired.resources.containers
        if planned.init and not planned.sidecar:
            return resources_of([resources.get(container.name, ContainerResources()) for container in self.plan.containers])
        return resources_of(
            [resources.get(planned.name, ContainerResources())], gpu_resource=self.surroundings.settings.gpu_resource
        )


def _aliases(template: Mapping[str, Any]) -> list[Obj]:
    """Returns the pod's ``hostAliases``. Kubernetes wants each address once, and names in lower case."""
    names: dict[str, list[str]] = {}
    for alias in template.get("hostAliases") or ():
        names.setdefault(str(ip_address(str(alias["ip"]))), []).extend(str(name).lower() for name in alias["hostnames"])
    return [{"ip": address, "hostnames": hostnames} for address, hostnames in names.items()]


def _searching_in_lower_case(spec: Obj) -> Obj:
    searches = [name.lower() for name in spec["dnsConfig"].get("searches") or ()]
    return spec | {"dnsConfig": spec["dnsConfig"] | {"searches": searches}} if searches else spec


def _ports(container: Mapping[str, Any]) -> list[Obj]:
    ports = {(int(port["containerPort"]), port.get("protocol") == "UDP") for port in container.get("ports") or ()}
    return [{"containerPort": number, "protocol": "UDP" if is_udp else "TCP"} for number, is_udp in sorted(ports)]


def _security(planned: Planned) -> Obj:
    spec = planned.spec
    capabilities = CAPABILITIES if spec.capabilities is None else spec.capabilities
    ids = zip(("runAsUser", "runAsGroup"), spec.user.split(":") if spec.user else (), strict=False)
    return {
        **{name: int(number) for name, number in ids},
        "runAsNonRoot": spec.not_root,
        "readOnlyRootFilesystem": spec.read_only_root,
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"], "add": [name.removeprefix("CAP_") for name in capabilities]},
    }
