"""Writes a Pod's stand-in, its Secret and its NetworkPolicy. The Pod owns them, so no controller adopts a stand-in. Pure."""

import sys

from veil.base.types import Obj
from veil.features.virtual_node.kinds import COMPONENT, NODE_LABEL
from veil.features.virtual_node.network.keys import link_secret
from veil.features.virtual_node.network.policies import STAND_IN
from veil.features.virtual_node.settings import VirtualNodeSettings

POD_READY = "veil.dev/pod-ready"
"""This readiness gate of a stand-in follows its Pod's readiness: a Service that selects both lists their one address twice."""

CATCHES_ALL = "veil.dev/catches-all"
"""A stand-in has this annotation from the first egress policy on. The host never takes that traffic back."""

COPIED_LABELS = "veil.dev/copied-labels"
"""This annotation lists the labels that the virtual node has set, and may remove."""

USER = 65532


def stand_in_name(pod: Obj) -> str:
    return "veil-" + str(pod["metadata"]["uid"]).replace("-", "")


def uses_api(pod: Obj, settings: VirtualNodeSettings) -> bool:
    """True if the Pod has a token, and the chart lets its account use the API."""
    opened = settings.opened(pod["metadata"]["namespace"])
    spec = pod["spec"]
    sources = [source for volume in spec.get("volumes", ()) for source in volume.get("projected", {}).get("sources") or ()]
    is_listed = opened is not None and opened.allows_api(spec.get("serviceAccountName", "default"))
    return is_listed and any("serviceAccountToken" in source for source in sources)


def marks_of(labels: dict[str, str], *, catches_all: bool) -> Obj:
    """Returns labels and annotations of a stand-in."""
    annotations = {COPIED_LABELS: ",".join(sorted(labels))} | ({CATCHES_ALL: "true"} if catches_all else {})
    return {"labels": labels, "annotations": annotations}


def _metadata(pod: Obj) -> Obj:
    pod_metadata = pod["metadata"]
    owner = {"apiVersion": "v1", "kind": "Pod", "name": pod_metadata["name"], "uid": pod_metadata["uid"], "controller": True}
    return {
        "name": stand_in_name(pod),
        "namespace": pod_metadata["namespace"],
        "labels": {STAND_IN: pod_metadata["uid"]},
        "ownerReferences": [owner],
    }


def secret_of(pod: Obj, settings: VirtualNodeSettings) -> Obj:
    return {
        "metadata": _metadata(pod),
        "immutable": True,
        "stringData": {"link": link_secret(settings.key, pod["metadata"]["uid"])},
    }


def link_policy_of(pod: Obj, settings: VirtualNodeSettings) -> Obj:
    """Returns the policy that lets the link out. It would isolate a stand-in that no other egress policy selects."""
    node = {
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": settings.namespace}},
        "podSelector": {"matchLabels": {"app.kubernetes.io/name": COMPONENT}},
    }
    spec = {
        "podSelector": {"matchLabels": {STAND_IN: pod["metadata"]["uid"]}},
        "policyTypes": ["Egress"],
        "egress": [{"to": [node], "ports": [{"protocol": "TCP", "port": settings.link_port}]}],
    }
    return {"metadata": _metadata(pod), "spec": spec}


def stand_in_of(pod: Obj, settings: VirtualNodeSettings, marks: Obj, authority: str) -> Obj:
    """Returns the stand-in. ``settings.link_host`` is an address, because a policy may block the stand-in's DNS."""
    real_node = {"nodeSelectorTerms": [{"matchExpressions": [{"key": NODE_LABEL, "operator": "DoesNotExist"}]}]}
    spec = {
        "containers": [_container(pod, settings, authority)],
        "serviceAccountName": pod["spec"].get("serviceAccountName", "default"),
        "automountServiceAccountToken": uses_api(pod, settings),
        "priorityClassName": pod["spec"].get("priorityClassName", ""),
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": 1,
        "readinessGates": [{"conditionType": POD_READY}],
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": real_node}},
        "nodeSelector": settings.node_selector,
        "tolerations": settings.tolerations,
        "imagePullSecrets": [{"name": name} for name in settings.image_pull_secrets],
        "volumes": settings.extra_volumes,
        "securityContext": {
            "runAsNonRoot": True,
            "runAsUser": USER,
            "runAsGroup": USER,
            "seccompProfile": {"type": "RuntimeDefault"},
            "sysctls": [{"name": "net.ipv4.ip_unprivileged_port_start", "value": "0"}],
        },
    }
    return {"metadata": _metadata(pod) | marks, "spec": spec}


def _container(pod: Obj, settings: VirtualNodeSettings, authority: str) -> Obj:
    values = {
        "POD_UID": pod["metadata"]["uid"],
        "LINK_HOST": settings.link_host,
        "LINK_PORT": str(settings.link_port),
        "LINK_AUTHORITY": authority,
    }
    sources = {
        "LINK_SECRET": {"secretKeyRef": {"name": stand_in_name(pod), "key": "link"}},
        "OWN_UID": {"fieldRef": {"fieldPath": "metadata.uid"}},
        "OWN_ADDRESSES": {"fieldRef": {"fieldPath": "status.podIPs"}},
    }
    containers = (*pod["spec"]["containers"], *pod["spec"].get("initContainers", ()))
    named_ports = {
        port["name"]: port for container in reversed(containers) for port in container.get("ports", ()) if "name" in port
    }  # for policies
    return {
        "name": "stand-in",
        "image": settings.image,
        "imagePullPolicy": settings.image_pull_policy,
        "command": [sys.executable, "-m", "veil.virtual_node.network.program"],
        "env": [
            *({"name": name, "value": value} for name, value in values.items()),
            *({"name": name, "valueFrom": source} for name, source in sources.items()),
            *settings.extra_env,
        ],
        "ports": [
            {key: port[key] for key in ("name", "containerPort", "protocol") if key in port} for port in named_ports.values()
        ],
        "resources": {"requests": {"cpu": "10m", "memory": "24Mi"}, "limits": {"memory": "192Mi"}},
        "volumeMounts": settings.extra_volume_mounts,
        "securityContext": {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}},
    }
